//! Explains why somebody cannot log in.

use std::collections::HashSet;
use std::time::Duration;

use bindproxy_core::account::{AccountId, AccountState};
use bindproxy_core::decision::judge::{AccountView, CachedAttempt};
use bindproxy_core::stats::PasswordCounter;
use bindproxy_core::stats::obstacles::Obstacle;
use bindproxy_core::store as bind;
use bindproxy_core::store::record::RecordKey;
use bindproxy_core::store::{NameKey, NameKeys, NameQuery, ShortHash};
use bindproxy_help_desk::api::{
    AccountReport, Explanation, LockedAccount, LockedAccounts, Offender, Person, Place, Product, Refusals, Unresolved,
};
use bindproxy_help_desk::finding::{Account, Coverage, Diagnosis, Failures, History, Protection, WrongPassword};
use bindproxy_help_desk::words::shortened;
use bindproxy_terminal::Escaped;

use super::accounts::{self, Locked, LockedEntry};
use super::name_search::NameSearch;
use super::next_bind::{Basis, describe_block, shadow_listeners};
use super::pasted::Pasted;
use super::query::{Hex, Query, Wanted};
use super::records::{Recorded, Sought};
use super::subject::{Fit, Subject};
use super::{Api, hints, merge_explain};

impl Api {
    pub(super) async fn explain_all(&self, raw: String) -> Result<Explanation, Unresolved> {
        let who = Pasted::new(&raw);
        let explanation = match who.short_hash() {
            Some(short) => self.explain_short(short).await?,
            None => {
                let subject = self.subject(&who).await?;
                let suggestion = suggestion(&who, &subject);
                let explanation = self.explain_subject(subject).await?;
                match suggestion {
                    Some(said) => Explanation {
                        suggested: true,
                        sentence: format!("{said}? {}", explanation.sentence),
                        headline: Some(said),
                        ..explanation
                    },
                    None => explanation,
                }
            }
        };
        Ok(Explanation { name: raw, ..explanation })
    }

    async fn explain_subject(&self, subject: Subject) -> Result<Explanation, Unresolved> {
        let Subject { names, person, account: _, fit, search } = subject;
        let first = names.first().map_or("", String::as_str);
        let lookup = self.directory_lookup();
        let asked = accounts::ask(&lookup, first).await;
        let sought = [self.sought(&names, accounts::id(&asked))];
        let keys = &sought[0].keys;
        let now = self.shared.gate.time().now();
        let cached = self.shared.gate.cache().explain(NameQuery::Keys(keys), now);
        let mut last_login = cached.as_ref().and_then(|cached| cached.last_good);
        let lost_login = last_login.take_if(|age| self.shared.gate.has_lost_login(&names, *age));
        let query = Query::Explain { keys: keys.iter().map(|key| Hex(key.0)).collect() };
        let (answers, mut records, spray_refusal) = tokio::join!(
            self.ask_all(&query, merge_explain::View::of(cached.as_ref(), now)),
            self.records(&sought),
            self.spray_refusal(keys)
        );
        let Recorded { mut devices, coverage, has_overflowed, last_obstacle, right_password_at } =
            records.pop().ok_or(Unresolved::Nobody { similar: Vec::new() })?;
        self.mark_cleared(&mut devices, &sought[0], cached.as_ref());
        // A name that may be a password is hidden in lists, but the help desk has typed this one.
        for device in devices.iter_mut().filter(|device| device.name == device.short_hash) {
            let short_hash =
                |name: &str| ShortHash(self.shared.gate.cache().hasher().name_key(name.as_bytes()).short());
            if let Some(name) = names.iter().find(|name| short_hash(name).to_string() == device.short_hash) {
                device.name = Escaped(name.as_bytes()).to_string();
            }
        }
        self.describe(&mut devices).await;
        for device in &mut devices {
            device.person = device.person.take().or_else(|| person.clone());
        }

        let described = |mut block| {
            hints::describe_block(&mut block, &self.settings.load(), person.as_ref(), first);
            block.put_busiest_first(&devices);
            block
        };
        let got_in = merge_explain::last_login(&answers.views, right_password_at);
        // The last grace login succeeds, and is recorded as an expiry at the same moment.
        let was_last_grace_login = |(obstacle, age)| {
            obstacle == Obstacle::PasswordExpired && got_in.is_some_and(|login| age < login + Duration::from_secs(1))
        };
        let may_have_expired = last_obstacle.is_some_and(was_last_grace_login);
        let last_obstacle = last_obstacle.filter(|(_, age)| got_in.is_none_or(|login| *age < login));
        let undisputed_login = got_in.filter(|_| last_login.is_some() && last_obstacle.is_none() && !may_have_expired);
        let report_of = |state: &AccountState, server: &str| {
            let report = self.account_report(state, server, last_login).after_login(state, undisputed_login);
            AccountReport { block: report.block.map(described), ..report }
        };
        // A name that has logged in does not count as unknown, and gets a more precise explanation than "accounts may
        // be hidden".
        let is_unknown_name = person.is_none() && accounts::id(&asked).is_none() && last_login.is_none();
        let search = if is_unknown_name { search.unless_hidden(&lookup, first) } else { search };
        let (mut account, directories) = accounts::evidence(&lookup, &asked, report_of, &search);
        let is_known = merge_explain::is_known(&answers.views);
        if account == Account::Missing && devices.is_empty() && answers.missing.is_empty() && !is_known {
            let similar = if let Fit::Literal { similar } = fit { similar } else { Vec::new() };
            return Err(Unresolved::Nobody { similar });
        }
        let bases = self.bases(&asked, keys);
        let configured_block = self.block_without_bypass(&bases).map(described);
        let is_bypassed = self.is_bypassed();
        if let Account::Hidden { block } = &mut account
            && !is_bypassed
        {
            block.clone_from(&configured_block);
        }
        let next_try = |cached: &CachedAttempt| self.next_try(cached, &bases, last_login);
        let mut merged = merge_explain::merged(first, keys.first().map_or(0, NameKey::short), &answers, now, next_try);
        if lost_login.is_some() {
            merged.known_good = false;
            merged.nodes.iter_mut().for_each(|node| node.known_good = false);
        }
        let history = self.history(sought[0].id);
        let failures = Failures {
            devices,
            remembered: self.still_wrong(remembered(&merged), keys),
            last_login,
            coverage,
            history,
        };
        let places = hints::places(&self.settings.load().config.elsewhere, person.as_ref(), first);
        let name = person.as_ref().map_or(first, |person| person.name());
        let is_latest = |refusal| last_login.is_none_or(|login| refusal < login);
        let mut diagnosis = Diagnosis::of(&account, &failures);
        if let Some(protection) = self.protection_of_name(&bases, last_login) {
            diagnosis = diagnosis.without_account(protection);
        }
        let is_silent = accounts::are_silent(&asked);
        if is_silent {
            diagnosis = diagnosis.without_response();
        }
        // Shadow mode answers nothing from the cache, so only the table of devices knows that a password was repeated.
        if has_overflowed && shadow_listeners(&self.settings.load().config).next().is_some() {
            diagnosis = diagnosis.with_lost_repeats();
        }
        if is_bypassed {
            diagnosis = diagnosis.during_bypass(configured_block);
        }
        merged.last_login_seconds_ago = got_in.map(|age| age.as_secs());
        if let Some((obstacle, age)) = last_obstacle {
            diagnosis = diagnosis.after_answer(obstacle, age);
        }
        if spray_refusal.is_some_and(is_latest) {
            diagnosis = diagnosis.after_spray_refusal();
        }
        let has_no_account = account == Account::Missing && !merged.known_good;
        let next = match account.block() {
            Some(block) => describe_block(block),
            None => {
                let next = self.describe_next_bind(&merged.entries, diagnosis.refusals, last_login, has_no_account);
                if !is_known && next.is_unrestricted {
                    format!("nothing is known about this name: {}", next.description)
                } else {
                    next.description
                }
            }
        };
        let explanation = concluded(Explanation { next, ..merged }, name, &diagnosis, &failures, &places);
        let explanation = if is_silent { explanation } else { search.added_to(explanation) };
        Ok(Explanation { person, bind_names: names, directories, ..explanation })
    }

    async fn explain_short(&self, short: ShortHash) -> Result<Explanation, Unresolved> {
        let found = self.look_up(Wanted { names: vec![short.0], ..Wanted::default() }).await;
        let right_password_at = found.right_password_at(&[short.0]);
        let hash = short.to_string();
        let mut devices: Vec<Offender> = found.devices.into_iter().filter(|device| device.short_hash == hash).collect();
        if let Some(name) = self.whole_name(&devices) {
            let subject = match self.subject(&Pasted::new(name)).await {
                Ok(Subject { mut names, person: person @ Some(_), account, fit: Fit::Exact, search }) => {
                    names.extend((!names.contains(name)).then(|| name.clone()));
                    Subject { names, person, account, fit: Fit::Exact, search }
                }
                other => {
                    let search = other.map_or(NameSearch::Impossible, |subject| subject.search);
                    Subject { names: vec![name.clone()], person: None, account: None, fit: Fit::Exact, search }
                }
            };
            return self.explain_subject(subject).await;
        }
        let now = self.shared.gate.time().now();
        let cached = self.shared.gate.cache().explain(NameQuery::Short(short.0), now);
        let query = match &cached {
            // Ask for the name's full hash: the short hash from the log does not find everything that the other members
            // know about the name.
            Some(cached) => Query::Explain { keys: vec![Hex(cached.name.0)] },
            None => Query::ExplainShort { short: hash.clone() },
        };
        let answers = self.ask_all(&query, merge_explain::View::of(cached.as_ref(), now)).await;
        if devices.is_empty() && !merge_explain::is_known(&answers.views) {
            return Err(Unresolved::UnknownShortHash { missing: answers.missing });
        }
        self.describe(&mut devices).await;
        let name = devices.first().map_or(&hash, |device| &device.name).clone();
        let mut merged =
            merge_explain::merged(&hash, short.0, &answers, now, |cached| self.next_try(cached, &[], None));
        merged.last_login_seconds_ago =
            merge_explain::last_login(&answers.views, right_password_at).map(|age| age.as_secs());
        // Without the name, the account cannot be read, so soft lockout may be throttling passwords without this answer
        // showing it.
        let throttles_unknown = self.settings.load().config.soft_lockout.is_some();
        let refusals = Refusals { throttles_unknown, ..Refusals::default() };
        merged.next = self.describe_next_bind(&merged.entries, refusals, None, false).description;
        let (coverage, history) = (found.coverage, History::default());
        let failures = Failures { devices, remembered: remembered(&merged), last_login: None, coverage, history };
        let account = accounts::without_state(&self.directory_lookup(), Account::Nameless);
        let diagnosis = Diagnosis::of(&account, &failures);
        let diagnosis = if self.is_bypassed() { diagnosis.during_bypass(None) } else { diagnosis };
        Ok(concluded(merged, &name, &diagnosis, &failures, &[]))
    }

    pub(crate) async fn locked_now(&self) -> LockedAccounts {
        let lookup = self.directory_lookup();
        let Locked { accounts: found, upstream, truncated, cut_by } = match accounts::locked(&lookup).await {
            Ok(found) => found,
            Err(problem) => return LockedAccounts { error: Some(problem), ..LockedAccounts::default() },
        };
        let sought: Vec<Sought> =
            found.iter().map(|entry| self.sought(&entry.names, Some(entry.state.account))).collect();
        let records = self.records(&sought).await;
        let others: Vec<String> =
            self.directory_lookup().targets.iter().skip(1).map(|target| target.name.to_string()).collect();
        let mut accounts = Vec::with_capacity(found.len());
        for ((LockedEntry { person, names: _, state }, sought), recorded) in found.into_iter().zip(sought).zip(records)
        {
            let Recorded { mut devices, coverage, .. } = recorded;
            self.describe(&mut devices).await;
            // Every member has all cached failures, so the other members are not asked for them.
            let cached = self.cached(NameQuery::Keys(&sought.keys));
            let remembered = cached.iter().flat_map(|cached| &cached.entries).map(WrongPassword::from).collect();
            let remembered = self.still_wrong(remembered, &sought.keys);
            let last_login = cached.and_then(|cached| cached.last_good);
            let failures = Failures { devices, remembered, last_login, coverage, history: self.history(sought.id) };
            let mut account = self.account_report(&state, &upstream, last_login);
            if let Some(block) = &mut account.block {
                hints::describe_block(block, &self.settings.load(), Some(&person), &person.dn);
                block.put_busiest_first(&failures.devices);
            }
            let evidence =
                Account::Read { reports: vec![account.clone()], unread: others.clone(), standbys: Vec::new() };
            let diagnosis = Diagnosis::of(&evidence, &failures);
            let (finding, sentence, cause) =
                (diagnosis.finding(), diagnosis.sentence(person.name()), diagnosis.cause());
            accounts.push(LockedAccount { person, account, finding, sentence, cause, devices: diagnosis.devices() });
        }
        LockedAccounts {
            accounts,
            truncated,
            truncated_by: cut_by.map(|limit| limit.to_string()),
            ..LockedAccounts::default()
        }
    }

    /// Returns a bind name of these devices. One that was hidden, truncated, or escaped no longer has its short hash.
    pub(super) fn whole_name<'d>(&self, devices: &'d [Offender]) -> Option<&'d String> {
        let short_hash = |name: &str| ShortHash(self.shared.gate.cache().hasher().name_key(name.as_bytes()).short());
        devices.iter().find(|device| short_hash(&device.name).to_string() == device.short_hash).map(|it| &it.name)
    }

    /// Marks the devices that have not failed since the last flush, or the last password change through a member.
    fn mark_cleared(&self, devices: &mut [Offender], Sought { keys, id }: &Sought, cached: Option<&bind::Explanation>) {
        let (cache, now) = (self.shared.gate.cache(), self.shared.gate.time().now());
        let records = keys.iter().copied().map(RecordKey::Name).chain(id.map(RecordKey::Account));
        let purges = records.filter_map(|key| cache.record_purged_at(key, &cache.record(key)));
        let Some(cleared) = purges.chain(cache.shards().flushed_all().tick()).max() else { return };
        let live = cached.into_iter().flat_map(|cached| &cached.entries).filter(|entry| !entry.remaining.is_zero());
        let still_cached = live.fold(PasswordCounter::NONE, |all, entry| all.and(PasswordCounter::one(&entry.digest)));
        for device in devices {
            // A purge is dated ahead, so the time alone would miss a bind that came just after it.
            device.is_cleared = Duration::from_millis(device.last_seen_milliseconds_ago) > now.since(cleared)
                && !still_cached.overlaps(device.wrong_password_bits);
        }
    }

    /// Omits the passwords that have succeeded under another name since they failed.
    fn still_wrong(&self, mut passwords: Vec<WrongPassword>, names: &[NameKey]) -> Vec<WrongPassword> {
        let gate = &self.shared.gate;
        for (digest, _) in
            names.iter().flat_map(|name| gate.cache().accepted_under_other_names(*name, gate.time().now()))
        {
            passwords.retain(|password| password.bits != PasswordCounter::one(&digest));
        }
        passwords
    }

    pub(super) fn cached(&self, query: NameQuery<'_>) -> Option<bind::Explanation> {
        self.shared.gate.cache().explain(query, self.shared.gate.time().now())
    }

    fn history(&self, account: Option<AccountId>) -> History {
        let gate = &self.shared.gate;
        let record = account.map(|id| gate.cache().record(RecordKey::Account(id))).unwrap_or_default();
        History::of(&record, gate.time().now())
    }

    pub(super) fn account_report(
        &self,
        state: &AccountState,
        server: &str,
        last_login: Option<Duration>,
    ) -> AccountReport {
        let basis = self.basis_of_account(state, server);
        let judge = self.judge(&basis, last_login);
        let mut report = AccountReport::of(state, judge.as_ref().map(Protection::of).unwrap_or_default());
        report.block = judge.and_then(|judge| judge.block()).and_then(|block| self.block_report(block));
        let service_account = self.settings.load().targets.service_account.clone();
        let surveyed =
            service_account.and_then(|service_account| Some((service_account.directory(server)?, service_account)));
        if surveyed.as_ref().is_some_and(|(directory, _)| directory.domain.is_samba) {
            report.server.product = Some(Product::Samba);
        }
        report.server.is_pdc_emulator = surveyed.as_ref().and_then(|(directory, _)| {
            // One address may lead to a different domain controller than the one that the proxy reached when it
            // inspected the directory.
            let met = directory.domain.controller.as_deref()?;
            directory.domain.is_pdc_emulator(state.server.as_deref().unwrap_or(met))
        });
        report.server.is_clock_unknown =
            !surveyed.is_some_and(|(directory, service_account)| service_account.knows_clock(server, &directory));
        report
    }

    /// Returns what the soft lockout does with a name for which no server has returned an account, such as the root DN.
    fn protection_of_name(&self, bases: &[Basis], last_login: Option<Duration>) -> Option<Protection> {
        if bases.iter().any(Basis::has_account) {
            return None;
        }
        let judges = bases.iter().filter_map(|basis| self.judge(basis, last_login));
        judges.max_by_key(AccountView::spent).as_ref().map(Protection::of)
    }

    /// Collects the hashes of an account's names. Those under the current hashing key come first, because only
    /// [`MAX_KEYS`] are looked up.
    pub(super) fn sought(&self, names: &[String], id: Option<AccountId>) -> Sought {
        let gate = &self.shared.gate;
        let keys: Vec<NameKeys> = names.iter().map(|name| gate.cache().hasher().name_keys(name.as_bytes())).collect();
        let record = id.map(|id| gate.cache().record(RecordKey::Account(id))).unwrap_or_default();
        let aliases = gate.names_of(id.as_slice()).into_iter().map(|(_, key)| key).chain(record.names());
        let mut known = HashSet::new();
        let all = keys.iter().map(|keys| keys.current).chain(keys.iter().flat_map(|keys| keys.all())).chain(aliases);
        Sought { keys: all.filter(|key| known.insert(*key)).take(MAX_KEYS).collect(), id }
    }
}

/// The maximum number of name hashes that are looked up for one account.
const MAX_KEYS: usize = 32;

fn remembered(explanation: &Explanation) -> Vec<WrongPassword> {
    let entries = explanation.entries.iter();
    entries.map(WrongPassword::from).collect()
}

/// Returns the question, without its question mark, that precedes an answer about a user whose name differs from the one
/// that was asked for.
fn suggestion(who: &Pasted, subject: &Subject) -> Option<String> {
    if subject.fit != Fit::Partial {
        return None;
    }
    let other = subject.person.as_ref().map(Person::to_string).or_else(|| subject.names.first().cloned())?;
    Some(format!("No user has the name {}. Did you mean {}", shortened(&who.name), shortened(&other)))
}

/// Adds the diagnosis to the members' merged cache state.
fn concluded(
    merged: Explanation,
    who: &str,
    diagnosis: &Diagnosis<'_>,
    failures: &Failures,
    places: &[Place],
) -> Explanation {
    Explanation {
        finding: diagnosis.finding(),
        can_log_in: diagnosis.can_log_in(),
        sentence: diagnosis.sentence(who),
        headline: diagnosis.headline(who),
        next_steps: diagnosis.next_steps(who, places),
        unlock_command: diagnosis.unlock_command(),
        note: diagnosis.note(),
        block: diagnosis.account.block().cloned(),
        elsewhere: diagnosis.elsewhere(places),
        recorded_for_seconds: match failures.coverage {
            Coverage::Exact(time) => Some(time.as_secs()),
            Coverage::Untold(_) | Coverage::Nameless => None,
        },
        // Of the names of an account, the log shows the one that clients send.
        short_hash: failures.devices.first().map_or(merged.short_hash, |device| device.short_hash.clone()),
        devices: diagnosis.devices(),
        ..merged
    }
}
