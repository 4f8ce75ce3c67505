//! A password spraying attack that tries five passwords on each of 300 accounts. Tests check slapd's failure counts and
//! log.

use std::collections::{BTreeSet, HashMap};

use serde_json::Value;

use crate::ldap::Endpoint;
use crate::proxy::Proxy;
use crate::request::{self, Change, Scope};
use crate::slapd::{PEOPLE, SUFFIX, Settings, Slapd};
use crate::wait::{self, PATIENCE};

pub const GUESSES: [&str; 5] = ["Winter2026!", "Summer2026!", "Welcome-1", "Example-2026", "Passw0rd!"];
/// The accounts whose password is the first guess. The last three have never logged in through a proxy.
pub const GUESSED: [usize; 6] = [100, 151, 200, 102, 150, 201];
const ACCOUNTS: usize = 300;

/// A login name with a password.
pub type Login = (String, String);

pub struct Site {
    pub slapd: Slapd,
}

impl Site {
    /// Starts a slapd that locks at the fifth failure.
    pub fn start(settings: Settings) -> Self {
        let entry = |number| {
            let (uid, password) = own(number);
            let dn = Slapd::dn(&uid);
            format!("dn: {dn}\nobjectClass: inetOrgPerson\nuid: {uid}\ncn: x\nsn: x\nuserPassword: {password}\n\n")
        };
        let slapd = Slapd::start(&Settings { entries: (0..ACCOUNTS).map(entry).collect(), ..settings });
        slapd.modify(&format!("cn=default,ou=policies,{SUFFIX}"), &[(Change::Replace, "pwdMaxFailure", &[b"5"])]);
        // A proxy concludes that it can read account state only once some account shows a password change, so add one
        // that does.
        slapd.add_user("changed", "right");
        Self { slapd }
    }

    /// Logs in two thirds of the users. `send` performs the logins in order, and returns which succeeded.
    pub fn work(&self, send: impl Fn(&[Login]) -> Vec<bool>) {
        let known: Vec<Login> = (0..ACCOUNTS).filter(|number| !is_newcomer(*number)).map(own).collect();
        assert_eq!(send(&known), vec![true; known.len()]);
    }

    /// Tries each guess for all names. Returns the DNs of the accounts for which a guess succeeded.
    pub fn spray(&self, send: impl Fn(&[Login]) -> Vec<bool>) -> BTreeSet<String> {
        let mut entered = BTreeSet::new();
        for guess in GUESSES {
            let logins: Vec<Login> = (0..ACCOUNTS).map(|number| (own(number).0, guess.to_owned())).collect();
            entered.extend(send(&logins).into_iter().enumerate().filter(|(_, is_in)| *is_in).map(|(at, _)| dn(at)));
        }
        entered
    }

    /// Sprays through proxies that reject sprayed passwords and have soft lockout. `members` is the number of proxies
    /// that count failures. Asserts which binds reach slapd and who cannot log in.
    pub fn withstands(&self, members: usize, send: impl Fn(&[Login]) -> Vec<bool>) {
        let tried = 10 * members;
        // Dovecot reorders concurrent logins, so first send the names that cause a password to be classified as
        // sprayed.
        let entered = self.spray(|logins| [send(&logins[..tried]), send(&logins[tried..])].concat());
        assert_eq!(entered, GUESSED[..3].iter().copied().map(dn).collect(), "a last good password is forwarded");
        let logged = binds(&self.slapd);
        let failed_binds = |number| logged.iter().filter(|(name, code)| *code == 49 && *name == dn(number)).count();
        for number in 0..ACCOUNTS {
            // The proxy itself rejects sprayed passwords only for accounts that have never logged in. For other
            // accounts, it forwards as many failures as soft lockout allows.
            let expected = match number {
                _ if !is_newcomer(number) => 2..=2,
                _ if number < tried => 0..=2,
                _ => 0..=0,
            };
            assert!(expected.contains(&failed_binds(number)), "{}: {} failed binds", dn(number), failed_binds(number));
        }
        let failures = self.failures();

        let answers = send(&(0..ACCOUNTS).map(own).collect::<Vec<_>>());
        let refused: Vec<usize> = (0..ACCOUNTS).filter(|number| !answers[*number]).collect();
        println!("{failures} failures at slapd; owners refused afterwards: {refused:?}");
        let may_be_refused = |number: &usize| is_newcomer(*number) && (*number < tried || GUESSED.contains(number));
        assert!(refused.iter().all(may_be_refused), "{refused:?}");
        assert_eq!(self.count("pwdAccountLockedTime"), 0);
    }

    pub fn failures(&self) -> usize {
        self.count("pwdFailureTime")
    }

    /// Returns the number of values that all accounts have of an attribute.
    fn count(&self, attribute: &str) -> usize {
        let search = request::search(PEOPLE, Scope::One, &request::present(attribute), &[attribute], 0);
        let found = self.slapd.admin().call(&search);
        found.iter().filter(|frame| !frame.is_final()).map(|entry| entry.values(attribute).len()).sum()
    }
}

pub fn dn(number: usize) -> String {
    Slapd::dn(&own(number).0)
}

pub fn own(number: usize) -> Login {
    let password = if GUESSED.contains(&number) { GUESSES[0].to_owned() } else { format!("own-{number}") };
    (format!("u{number:03}"), password)
}

fn is_newcomer(number: usize) -> bool {
    number.is_multiple_of(3)
}

/// Returns a function that sends logins to these proxies in turn.
pub fn through(proxies: &[Endpoint]) -> impl Fn(&[Login]) -> Vec<bool> {
    move |logins| {
        let mut clients: Vec<_> = proxies.iter().map(Endpoint::connect).collect();
        let send = |(at, (uid, password)): (usize, &Login)| {
            let code = clients[at % proxies.len()].bind(&Slapd::dn(uid), password);
            assert!(matches!(code, 0 | 49), "{uid}: {code}");
            code == 0
        };
        logins.iter().enumerate().map(send).collect()
    }
}

/// Returns the DN and the result code of each bind of a person in slapd's log, in their order.
pub fn binds(slapd: &Slapd) -> Vec<(String, u32)> {
    wait::until("the results of all binds in the log", PATIENCE, || {
        let log = slapd.log();
        let operations = |mark| {
            let lines = log.lines().filter_map(move |line: &str| line.split_once(" conn=")?.1.split_once::<&str>(mark));
            lines.collect::<Vec<_>>()
        };
        let results: HashMap<&str, &str> = operations(" RESULT tag=97 err=").into_iter().collect();
        let sent = operations(" BIND dn=\"").into_iter();
        let sent = sent.filter_map(|(operation, rest)| Some((operation, rest.strip_suffix("\" method=128")?)));
        sent.filter(|(_, dn)| dn.ends_with(PEOPLE))
            .map(|(operation, dn)| Some((dn.to_owned(), results.get(operation)?.split(' ').next()?.parse().ok()?)))
            .collect()
    })
}

/// Returns the names that logged in with a sprayed password, from an answer of `/api/v1/sprays`.
pub fn hits(report: &Value) -> BTreeSet<String> {
    let hits = report["hits"].as_array().unwrap_or_else(|| panic!("no hits in {report}"));
    hits.iter().map(|hit| hit["name"].as_str().expect("a name").to_owned()).collect()
}

pub fn report(proxy: &Proxy) -> Value {
    let (status, body) = proxy.get("/api/v1/sprays").expect("an answer");
    assert_eq!(status, 200, "{body}");
    serde_json::from_str(&body).expect("JSON")
}
