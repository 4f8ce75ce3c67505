# shellcheck shell=bash
# Takes the code blocks out of a page, and types their commands into a terminal.
: "${work:?}"

# The page, language, first line number and text of each block.
pages=() languages=() line_numbers=() texts=()
# The indexes of the blocks that have been taken.
taken=()
# The page from which blocks are taken.
current_page=''
# The block that was taken last.
page='' language='' block_line=0 text=''
skipped=()
commands_run=0
# What is typed at the next prompts for a password.
answers=()
# The page's configuration hashes are of another version. Equal ones must still be equal.
declare -A real_hashes

# read_page FILE: adds its blocks to those that were read before.
read_page() {
  local page=$1 line number=0 place=outside
  while IFS= read -r line; do
    number=$((number + 1))
    if [ "$place" = inside ] && [ "$line" = '```' ]; then
      place=outside
    elif [ "$place" = inside ]; then
      texts[-1]+=$line$'\n'
    elif [[ $line =~ ^\`\`\`([a-z]*)$ ]]; then
      place=inside
      pages+=("$page") languages+=("${BASH_REMATCH[1]}") line_numbers+=("$number") texts+=('')
    elif [[ $line =~ \`\`\`|~~~|^(\ {4}|$'\t') ]]; then
      fail "$page:$number: a block must start with \`\`\` and its language, at the start of a line"
    fi
  done <"$page"
  [ "$place" = outside ] || fail "$page:${line_numbers[-1]}: this block has no end"
}

# open_page FILE: continues with the next block of this page.
open_page() {
  current_page=$1
}

# substitute OLD NEW: replaces a text in all blocks of the production guide.
substitute() {
  local index found=no
  for index in "${!texts[@]}"; do
    if [[ ${pages[index]} == "${guide_page:?}" && ${texts[index]} == *"$1"* ]]; then
      texts[index]=${texts[index]//"$1"/"$2"} found=yes
    fi
  done
  [ "$found" = yes ] || fail "no block of $guide_page contains: $1"
}

# select_block INDEX
select_block() {
  page=${pages[$1]} language=${languages[$1]} block_line=${line_numbers[$1]} text=${texts[$1]}
}

# point_to FILE PATTERN: names the place in the messages about commands that are not from a block.
point_to() {
  page=$1 block_line=$(grep -n -m 1 "$2" "$1" | cut -d : -f 1)
}

# take TEXT: goes on to the next block of the current page, which must contain the text.
take() {
  local index
  for index in "${!texts[@]}"; do
    [[ ${pages[index]} == "$current_page" && -z ${taken[index]:-} ]] || continue
    taken[index]=yes
    select_block "$index"
    [[ $text == *"$1"* ]] || fail "$page:$block_line: the runner does not know this block. It expects one with: $1" "$text"
    return
  done
  fail "$current_page has no further block, but the runner expects one with: $1"
}

# find_block TEXT: selects the first block of the current page that contains the text, without taking it.
find_block() {
  local index
  for index in "${!texts[@]}"; do
    if [[ ${pages[index]} == "$current_page" && ${texts[index]} == *"$1"* ]]; then
      select_block "$index"
      return
    fi
  done
  fail "$current_page has no block with: $1"
}

# skip REASON TEXT
skip() {
  take "$2"
  skipped+=("$page:$block_line: $1: ${text%%$'\n'*}")
}

# answer PASSWORD...: sets what is typed at the next prompts.
answer() {
  answers=("$@")
}

# run HOST TEXT [PASSWORD...]
run() {
  take "$2"
  answer "${@:3}"
  run_block "$1"
  [ ${#answers[@]} -eq 0 ] || fail "$page:$block_line: asked for fewer passwords than expected"
}

# run_again HOST TEXT: runs the first block that contains the text.
run_again() {
  find_block "$2"
  run_block "$1"
}

# expect_output TEXT: the next block must show what the last command has printed.
expect_output() {
  take "$1"
  compare "$text" "$printed"
}

# Each command must succeed. In a `console` block it must also print what the page shows.
run_block() {
  local host=$1 line command='' shown='' lines
  mapfile -t lines <<<"${text%$'\n'}"
  case $language in
  sh)
    for line in "${lines[@]}"; do
      command+=$line$'\n'
      # bash complains as long as a quotation, a function or a here-document is open.
      if [[ $line != *\\ ]] && [ -z "$(bash -n <<<"$command" 2>&1)" ]; then
        type_command "$host" "$command"
        command=
      fi
    done
    [ -z "$command" ] || fail "$page:$block_line: this command has no end:" "$command"
    ;;
  console)
    [[ ${lines[0]} == '$ '* ]] || fail "$page:$block_line: the block must start with a command"
    for line in "${lines[@]}" '$ '; do
      if [[ $line != '$ '* ]]; then
        shown+=$line$'\n'
        continue
      fi
      if [ -n "$command" ]; then
        type_command "$host" "$command"
        compare "$shown" "$printed"
      fi
      command=${line#'$ '} shown=
    done
    ;;
  *) fail "$page:$block_line: a block of \"$language\" cannot be run" ;;
  esac
}

# type_command HOST COMMAND: runs it in a terminal, and leaves its output in $printed. The folder, the functions and the
# variables in lower case stay for the host's next command.
type_command() {
  local host=$1 command=${2%$'\n'} reader writer terminal character line='' status=0
  echo "$host\$ ${command%%$'\n'*}"
  if [[ $command == *systemctl* ]]; then
    skipped+=("$page:$block_line: systemd, done by hand instead: $command")
  fi
  put "$host" /run/command <<COMMAND
cd; [ ! -e /run/terminal ] || . /run/terminal
trap '{ printf "cd %q\n" "\$PWD"; declare -f; declare -p | grep "^declare -- [a-z]"; } >/run/terminal' EXIT
$command
COMMAND
  rm -f "$work/keys" "$work/screen"
  mkfifo "$work/keys" "$work/screen"
  # An answer can arrive before the program has disabled the echo, and would then appear in its output.
  on "$host" timeout "$PATIENCE_SECONDS" script --echo never --quiet --return --command 'bash /run/command' /dev/null \
    <"$work/keys" >"$work/screen" &
  terminal=$!
  exec {writer}>"$work/keys" {reader}<"$work/screen"
  printed=
  while IFS= read -r -N 1 -u "$reader" character; do
    [ "$character" = $'\r' ] || line+=$character
    if [ "$character" = $'\n' ]; then
      printed+=$line line=
    elif [[ $line =~ ^(Enter\ LDAP|New|Re-enter\ new|Retype)\ [Pp]assword:\ $ || $line =~ ^Password\ for\ .*:\ $ ]]; then
      [ ${#answers[@]} -gt 0 ] || fail "$page:$block_line: asked for more passwords than expected"
      printf '%s\n' "${answers[0]}" >&"$writer"
      answers=("${answers[@]:1}") line=
    fi
  done
  printed+=$line
  wait "$terminal" || status=$?
  exec {writer}>&- {reader}<&-
  [ "$status" -eq 0 ] || fail "$page:$block_line: exit status $status:" "$printed"
  commands_run=$((commands_run + 1))
}

# Removes what differs between two runs: hashes, fingerprints, times, a member's number of entries, and the width of columns.
comparable() {
  sed -E -e 's/\b[0-9a-f]{16}\b/HASH/; s/([0-9A-F]{2}:){31}[0-9A-F]{2}/FINGERPRINT/; s/[0-9]{14}\.[0-9]+Z/TIME/' \
    -e 's/(since|until) [0-9-]{10}T[0-9:]{8}Z/\1 TIME/; s/joined +[0-9]+/joined ENTRIES/; s/ +/ /g; s/ $//; /^$/d' <<<"$1"
}

# compare SHOWN PRINTED
compare() {
  local difference hash
  difference=$(diff -u --label 'the page' --label 'the terminal' <(comparable "$1") <(comparable "$2")) ||
    fail "$page:$block_line: the output differs:" "$difference"
  if [[ $1 =~ configuration(\ hash:)?\ +([0-9a-f]{16}) ]]; then
    hash=${BASH_REMATCH[2]}
    real_hashes[$hash]=${real_hashes[$hash]:-$(grep -oE '\b[0-9a-f]{16}\b' <<<"$2")}
    [[ $2 == *"${real_hashes[$hash]}"* ]] || fail "$page:$block_line: the hash is not that of the check:" "$2"
  fi
}

# apply_diff HOST FILE: in the file, replaces each line of the block that starts with - by the next that starts with +.
apply_diff() {
  local content old new index
  [ "$language" = diff ] || fail "$page:$block_line: this is no diff"
  content=$(on "$1" cat "$2")
  mapfile -t old < <(sed -n 's/^-//p' <<<"$text")
  mapfile -t new < <(sed -n 's/^+//p' <<<"$text")
  [ ${#old[@]} -eq ${#new[@]} ] || fail "$page:$block_line: the runner can only replace lines"
  for index in "${!old[@]}"; do
    grep -qxF -- "${old[index]}" <<<"$content" || fail "$page:$block_line: $2 has no line: ${old[index]}"
    content=${content/"${old[index]}"/"${new[index]}"}
  done
  put "$1" "$2" <<<"$content"
  echo "$1: changed $2"
}

finish_pages() {
  local index
  for index in "${!texts[@]}"; do
    [ -n "${taken[index]:-}" ] || fail "${pages[index]}:${line_numbers[index]}: the runner does not know this block:" "${texts[index]}"
  done
  printf '\nSkipped:\n'
  printf '  %s\n' "${skipped[@]}"
  printf 'PASSED: %s and %s, with %d commands in %d s\n\n' "${pages[0]}" "${directory_page:?}" "$commands_run" "$SECONDS"
}
