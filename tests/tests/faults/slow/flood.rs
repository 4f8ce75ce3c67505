//! A flood of refused connections fills neither the log nor the memory.

use std::net::Ipv4Addr;
use std::ops::Range;
use std::thread;

use bindproxy_tests::wait::{self, PATIENCE, Stopwatch};

use crate::fixture::fixture;

const CLIENTS: u32 = 4;

#[test]
#[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
fn a_hundred_thousand_refusals_fill_neither_the_log_nor_the_memory() {
    let (_directory, proxy) = fixture();
    let front = proxy.endpoint();
    let refuse = |number: u32| {
        let mut client = front.connect_from(Ipv4Addr::from_bits(0x7F10_0000 + number));
        client.send([&b"GET / HTTP/1.1\r\n"[..], b"PROXY UNKNOWN\r\n"][number as usize % 2]);
        assert_eq!(client.frame().message_id(), 0);
        client.reset();
    };
    let flood = |numbers: Range<u32>| {
        thread::scope(|scope| {
            for client in 0..CLIENTS {
                let own = numbers.clone().filter(move |number| number / 2 % CLIENTS == client);
                scope.spawn(|| own.for_each(refuse));
            }
        });
    };
    wait::until_true("the last line of the start", PATIENCE, || proxy.log().contains("bindproxy is ready"));
    let (watch, lines_before) = (Stopwatch::start(), proxy.log().lines().count());
    flood(0..10_000);
    let warm = proxy.process().data_bytes();
    flood(10_000..100_000);
    let (lines, growth) =
        (proxy.log().lines().count() - lines_before, proxy.process().data_bytes().saturating_sub(warm));
    let minutes = 1 + watch.elapsed().as_secs() / 60;
    println!("{lines} lines in {:?}, {growth} bytes more", watch.elapsed());
    assert!((2..=2 * minutes).contains(&(lines as u64)), "{}", proxy.log());
    // The growth must be less than storing the address of each connection would take.
    assert!(growth < 90_000 * 16, "{growth}");
}
