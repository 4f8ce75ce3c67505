//! Plays many stories, and reports the violated rules and the exceptions that were used.

use std::sync::atomic::{AtomicUsize, Ordering};

use parking_lot::Mutex;

use super::exceptions::EXCEPTIONS;
use super::shrink::{literal, shrink};
use super::story::Story;

const SHOWN_FAILURES: usize = 10;
const THREADS: usize = 2;

pub fn variable(name: &str) -> Option<u64> {
    std::env::var(format!("BINDPROXY_SIMULATION_{name}")).ok().map(|text| text.parse().unwrap())
}

pub fn play(stories: impl IntoIterator<Item = Story>) {
    play_all(
        &stories.into_iter().zip(1..).map(|(story, number)| (format!("story {number}"), story)).collect::<Vec<_>>(),
    );
}

/// Plays all labeled stories. Prints the first ones that violate a rule in their shortest form.
pub fn play_all(stories: &[(String, Story)]) {
    let next = AtomicUsize::new(0);
    let failures = Mutex::new(Vec::new());
    // For each exception, the number of stories and of differences that have used it.
    let uses = Mutex::new(vec![(0, 0); EXCEPTIONS.len()]);
    let play = || {
        while let index = next.fetch_add(1, Ordering::Relaxed)
            && let Some((label, story)) = stories.get(index)
        {
            let outcome = story.play();
            for (exception, (stories, differences)) in EXCEPTIONS.iter().zip(&mut *uses.lock()) {
                let count = outcome.exceptions.iter().filter(|it| it.name == exception.name).count();
                *stories += usize::from(count > 0);
                *differences += count;
            }
            if let Some(violation) = outcome.violation {
                println!("{label}: {violation:?}");
                failures.lock().push((index, violation));
            }
        }
    };
    std::thread::scope(|scope| (0..THREADS).for_each(|_| _ = scope.spawn(play)));
    println!("Of {} stories:", stories.len());
    for (exception, (stories, differences)) in EXCEPTIONS.iter().zip(uses.into_inner()) {
        println!("{stories:7} with {differences:7} differences: {} (docs/{})", exception.name, exception.page);
    }
    let mut failures = failures.into_inner();
    failures.sort_by_key(|(index, _)| *index);
    for (index, violation) in failures.iter().take(SHOWN_FAILURES) {
        let (label, story) = &stories[*index];
        let story = shrink(story);
        println!("\n{label}: {violation:?} in\n{}\n{}", literal(&story), story.play().trace);
    }
    assert!(failures.is_empty(), "{} of {} stories failed", failures.len(), stories.len());
}
