//! Replays the committed fuzz corpus: every input that the fuzzer has kept goes through the same checks as under the
//! fuzzer.

use std::path::Path;

use rand::{RngExt as _, SeedableRng as _};

#[path = "../fuzz/src/lib.rs"]
mod checks;

#[test]
fn every_input_of_the_fuzz_corpus_passes_its_checks() {
    let corpus = Path::new(env!("CARGO_MANIFEST_DIR")).join("fuzz/corpus");
    let mut files = 0;
    for (target, check) in checks::CHECKS {
        let inputs: Vec<_> =
            std::fs::read_dir(corpus.join(target)).unwrap().map(|entry| entry.unwrap().path()).collect();
        assert!(!inputs.is_empty(), "no corpus for {target}");
        for path in inputs {
            let input = std::fs::read(&path).unwrap();
            // Shown only when the check panics.
            println!("{target}: {}", path.display());
            check(&input);
            // Check every prefix too, because a socket can deliver a message in any parts.
            for end in 0..input.len().min(256) {
                check(&input[..end]);
            }
            files += 1;
        }
    }
    assert!(files <= 330, "{files} files: minimise the corpus (cargo fuzz cmin) before committing it");
}

/// A short run of a simple fuzzer, which is the same every time.
#[test]
fn seeded_mutations_of_the_corpus_pass_their_checks() {
    let corpus = Path::new(env!("CARGO_MANIFEST_DIR")).join("fuzz/corpus");
    for (target, check) in checks::CHECKS {
        let files = std::fs::read_dir(corpus.join(target)).unwrap();
        let mut inputs: Vec<_> = files.map(|file| std::fs::read(file.unwrap().path()).unwrap()).collect();
        inputs.retain(|input| (1..4096).contains(&input.len()));
        inputs.sort();
        let mut random = rand_chacha::ChaCha8Rng::seed_from_u64(1);
        for round in 0..500 {
            let mut input = inputs[round % inputs.len()].clone();
            for _ in 0..random.random_range(1..4) {
                let start = random.random_range(0..=input.len());
                let end = input.len().min(start + random.random_range(0..3));
                let other = &inputs[random.random_range(0..inputs.len())];
                let part = match random.random_range(0..3) {
                    0 => vec![random.random()],
                    1 => vec![b'9'; random.random_range(0..20)],
                    _ => other[random.random_range(0..other.len())..].iter().copied().take(8).collect(),
                };
                input.splice(start..end, part);
            }
            // Shown only when the check panics.
            println!("{target}: {}", input.escape_ascii());
            check(&input);
        }
    }
}

#[test]
fn every_fuzz_target_has_a_corpus_and_every_corpus_a_target() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("fuzz");
    let names = |folder: &str| {
        let mut names: Vec<String> = std::fs::read_dir(root.join(folder))
            .unwrap()
            .map(|entry| entry.unwrap().path().file_stem().unwrap().to_string_lossy().into_owned())
            .collect();
        names.sort();
        names
    };
    let mut known: Vec<_> = checks::CHECKS.iter().map(|(name, _)| (*name).to_owned()).collect();
    known.sort();
    assert_eq!(names("fuzz_targets"), known);
    assert_eq!(names("corpus"), known);
}
