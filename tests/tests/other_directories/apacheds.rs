//! ApacheDS with its default configuration, whose password policy locks after five failures.

use std::process::Command;
use std::sync::LazyLock;

use bindproxy_tests::fetched::{self, JAVA_OPTIONS, START_LIMIT, replaced};
use bindproxy_tests::ldap::{Connection, Endpoint};
use bindproxy_tests::ports;
use bindproxy_tests::process::{self, Process};
use bindproxy_tests::scratch::Scratch;

use crate::directory::{self, Directory, MAX_FAILURES};

const PEOPLE: &str = "ou=people,dc=example,dc=com";

static SERVER: LazyLock<ApacheDs> = LazyLock::new(ApacheDs::start);

crate::stories::tests_at!(&*SERVER);

struct ApacheDs {
    endpoint: Endpoint,
    _process: Process,
    _scratch: Scratch,
}

impl ApacheDs {
    fn start() -> Self {
        let jar = fetched::installed("apacheds");
        let scratch = Scratch::new("apacheds");
        let address = ports::free_address();

        let text = process::run(Command::new("unzip").arg("-p").arg(&jar).arg("config.ldif"));
        let text = replaced(&text, "transportaddress: 0.0.0.0", "transportaddress: 127.0.0.1");
        let text = replaced(&text, "systemport: 10636", &format!("systemport: {}", ports::free()));
        let text = replaced(&text, "systemport: 10389", &format!("systemport: {}", address.port()));
        let text = replaced(&text, "pwdMaxFailure: 5", &format!("pwdMaxFailure: {MAX_FAILURES}"));
        // By default, ApacheDS expires a failure after 30 s, and a busy machine may take that long to read the failure
        // count.
        let text = replaced(&text, "pwdFailureCountInterval: 30", "pwdFailureCountInterval: 600");
        std::fs::create_dir(scratch.join("conf")).expect("create the folder of the configuration");
        scratch.write("conf/config.ldif", text);

        let mut process = Process::start(
            "ApacheDS",
            Command::new("java").args(JAVA_OPTIONS).arg("-jar").arg(&jar).arg(scratch.path()),
            &scratch.join("log"),
        );
        let endpoint = Endpoint::tcp(address);
        process.wait_until("listening", START_LIMIT, || endpoint.try_connect().is_ok());
        let server = Self { endpoint, _process: process, _scratch: scratch };
        directory::add_people(&mut server.admin(), PEOPLE);
        server
    }

    fn admin(&self) -> Connection {
        let mut connection = self.endpoint.connect();
        assert_eq!(connection.bind("uid=admin,ou=system", "secret"), 0);
        connection
    }
}

impl Directory for ApacheDs {
    const FAILS_BY_ITSELF: bool = true;

    fn endpoint(&self) -> Endpoint {
        self.endpoint.clone()
    }

    fn dn(&self, user: &str) -> String {
        format!("uid={user},{PEOPLE}")
    }

    fn failures(&self, user: &str) -> usize {
        self.admin().values(&self.dn(user), "pwdFailureTime").len()
    }
}
