//! Requests that RFC 4511 does not allow.

use std::time::Duration;

use bindproxy_tests::ber;
use bindproxy_tests::ldap::Endpoint;
use bindproxy_tests::request::{self, Scope};

use super::setting;

#[test]
fn experiment() {
    let Some((directory, proxy)) = setting() else { return };
    let dn = directory.add_user("deviating", "right");
    let search = request::search("", Scope::Base, &request::present("objectClass"), &["namingContexts"], 0);
    let bind = request::bind(&dn, "right");
    let long = |tag: u8, n: usize, body: &[u8]| {
        [&[tag, 0x80 + n as u8][..], &(body.len() as u64).to_be_bytes()[8 - n..], body].concat()
    };
    let mut all: Vec<(String, Vec<u8>)> = Vec::new();
    for (kind, op) in [("bind", &bind), ("search", &search)] {
        let body = [&[2, 1, 1][..], op].concat();
        for (name, m) in [
            ("id0", ber::sequence(&[&[2, 1, 0], op])),
            ("idneg", ber::sequence(&[&[2, 1, 0x80], op])),
            ("idneg4", ber::sequence(&[&[2, 4, 0x80, 0, 0, 1], op])),
            ("idpad5", ber::sequence(&[&[2, 5, 0, 0, 0, 0, 1], op])),
            ("idempty", ber::sequence(&[&[2, 0], op])),
            ("len5", long(0x30, 5, &body)),
            ("len8", long(0x30, 8, &body)),
            ("oplen5", ber::sequence(&[&[2, 1, 1], &long(op[0], 5, &op[2..])])),
            ("indef", [&[0x30, 0x80][..], &body, &[0, 0]].concat()),
            ("emptyctl", ber::sequence(&[&body, &[0xA0, 0]])),
            ("trailing", ber::sequence(&[&body, &[4, 1, 0]])),
            ("trailingzeros", ber::sequence(&[&body, &[0, 0]])),
            ("optrailing", ber::sequence(&[&[2, 1, 1], &ber::constructed(op[0], &[&op[2..], &[4, 0]])])),
            (
                "ctlorder",
                ber::sequence(&[&body, &ber::constructed(0xA0, &[&ber::sequence(&[&ber::octets("1.2.3"), &[1, 0]])])]),
            ),
            (
                "ctltrail",
                ber::sequence(&[
                    &body,
                    &ber::constructed(0xA0, &[&ber::sequence(&[&ber::octets("1.2.3"), &[1, 1, 0], &[4, 0], &[4, 0]])]),
                ]),
            ),
            (
                "ctlnull",
                ber::sequence(&[&body, &ber::constructed(0xA0, &[&ber::sequence(&[&ber::octets("1.2.3"), &[5, 0]])])]),
            ),
        ] {
            all.push((format!("{kind}-{name}"), m));
        }
    }
    let b = |v: &[u8], n: &[u8], p: &[u8]| ber::sequence(&[&[2, 1, 1], &ber::constructed(0x60, &[v, n, p])]);
    let (n, p) = (ber::octets(&dn), ber::element(0x80, b"right"));
    all.push(("version-padded".into(), b(&[2, 2, 0, 3], &n, &p)));
    all.push(("version-enum".into(), b(&[10, 1, 3], &n, &p)));
    all.push(("name-utf8tag".into(), b(&[2, 1, 3], &ber::element(12, dn.as_bytes()), &p)));
    all.push(("name-constructed".into(), b(&[2, 1, 3], &ber::constructed(0x24, &[&n]), &p)));
    all.push(("password-constructed".into(), b(&[2, 1, 3], &n, &ber::constructed(0xA0, &[&ber::octets("right")]))));
    all.push(("password-octets".into(), b(&[2, 1, 3], &n, &ber::octets("right"))));
    all.push(("name-nul".into(), b(&[2, 1, 3], &ber::octets(format!("{dn}\0")), &p)));
    all.push(("anon-no-auth".into(), b(&[2, 1, 3], &[4, 0], &[])));
    all.push((
        "abandon-constructed".into(),
        [ber::sequence(&[&[2, 1, 2], &[0x70, 3, 2, 1, 9]]), request::message(1, &search)].concat(),
    ));
    all.push((
        "abandon-id0".into(),
        [ber::sequence(&[&[2, 1, 0], &[0x50, 1, 9]]), request::message(1, &search)].concat(),
    ));
    all.push((
        "abandon-neg".into(),
        [ber::sequence(&[&[2, 1, 2], &[0x50, 1, 0xFF]]), request::message(1, &search)].concat(),
    ));
    let outcome = |front: &Endpoint, m: &[u8]| {
        use std::io::{Read, Write};
        let mut c = std::net::TcpStream::connect(front.socket_address()).unwrap();
        c.set_read_timeout(Some(Duration::from_millis(700))).unwrap();
        c.write_all(m).unwrap();
        let mut buffer = [0; 4096];
        match c.read(&mut buffer) {
            Ok(0) => "closed".to_owned(),
            Err(_) => "silent".to_owned(),
            Ok(n) => {
                let a = &buffer[..n];
                let at = a.windows(2).position(|w| w == [10, 1]);
                if a.windows(5).any(|w| w == b"20036") {
                    "notice".to_owned()
                } else if a.windows(5).any(|w| w == b"ntext") {
                    "OK".into()
                } else {
                    match at.map(|at| a[at + 2]) {
                        Some(0) => "OK".into(),
                        o => format!("{o:?}"),
                    }
                }
            }
        }
    };
    for (name, m) in all {
        println!("DEV {name} {} {}", outcome(&directory.endpoint(), &m), outcome(&proxy.endpoint(), &m));
    }
}
