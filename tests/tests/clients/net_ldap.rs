//! Ruby's net-ldap, used as GitLab uses it to check whether its users still exist.

use std::process::Command;

use bindproxy_tests::ldap::Endpoint;
use bindproxy_tests::proxy::Configuration;
use bindproxy_tests::slapd::{PEOPLE, Settings, Slapd, listed_people};
use bindproxy_tests::stale_device::try_login;
use bindproxy_tests::wait::{self, PATIENCE};
use bindproxy_tests::{packages, process};

use crate::page::SERVICE_PASSWORD;

const USERS: usize = 20;

/// A Ruby script that imitates GitLab's check. An empty search result blocks the user, and so does a result with an
/// error code. An exception does not.
const CHECK: &str = r#"
require 'net/ldap'
port, dn, password, people, users = ARGV
options = {host: '127.0.0.1', port: port.to_i, auth: {method: :simple, username: dn, password: password}}
users.to_i.times do |number|
  found = Net::LDAP.open(options) do |ldap|
    ldap.search(base: "uid=listed-#{number},#{people}", scope: Net::LDAP::SearchScope_BaseObject)
  end
  puts (found || []).empty? ? 'user blocked' : 'user found'
rescue Net::LDAP::Error, SystemCallError
  puts 'user unchecked'
end
"#;

/// Returns how many users were found, blocked, and left unchecked.
fn check(front: &Endpoint, users: usize) -> [usize; 3] {
    let (port, dn) = (front.socket_address().port().to_string(), Slapd::dn("gitlab"));
    let arguments = ["-e", CHECK, &port, &dn, SERVICE_PASSWORD, PEOPLE, &users.to_string()];
    let output = process::run(Command::new("/usr/bin/ruby").args(arguments));
    ["user found", "user blocked", "user unchecked"].map(|verdict| output.matches(verdict).count())
}

#[test]
fn the_gitlab_user_check_blocks_no_user_when_the_only_server_stops() {
    packages::require(&["/usr/bin/ruby", "/usr/share/doc/ruby-net-ldap"]);
    let mut server = Slapd::start(&Settings { entries: listed_people(USERS, 0), ..Settings::default() });
    let dn = server.add_user("gitlab", SERVICE_PASSWORD);
    let proxy = Configuration::in_front_of(&server.endpoint()).start();
    let front = proxy.endpoint();
    assert_eq!(check(&front, USERS + 1), [USERS, 1, 0], "the last user does not exist");
    server.stop();
    assert_eq!(check(&front, USERS), [0, 0, USERS]);
    server.start_again();
    wait::until_true("a login", PATIENCE, || try_login(&front, &dn, SERVICE_PASSWORD) == Some(0));
    assert_eq!(check(&front, USERS), [USERS, 0, 0]);
}
