//! A scripted directory and a proxy in front of it.

use bindproxy_directory::{Announcement, Directory, Options, RunningDirectory};
use bindproxy_tests::ldap::{Connection, Endpoint, Frame};
use bindproxy_tests::ports;
use bindproxy_tests::proxy::{Configuration, Proxy};
use bindproxy_tests::wait::{self, PATIENCE};

/// A user that exists in every scripted directory, and that user's password.
pub(crate) const ALICE: &str = "uid=alice,ou=people,dc=example,dc=org";
pub(crate) const ALICE_PASSWORD: &str = "alicepw";
/// A second user.
pub(crate) const BOB: &str = "uid=bob,ou=people,dc=example,dc=org";
pub(crate) const BOB_PASSWORD: &str = "bobpw";
/// The parent entry of both users.
pub(crate) const PEOPLE: &str = "ou=people,dc=example,dc=org";

/// Timeouts that are longer than a test waits, and no health check that would connect on its own.
pub(crate) const PATIENT: &str = "connectTimeoutSeconds: 60, requestTimeoutSeconds: 60, healthCheck: {enabled: false}";
/// A short request timeout, for an answer that never comes. On a busy machine, any other answer can miss this timeout
/// too.
pub(crate) const HASTY: &str = "connectTimeoutSeconds: 60, requestTimeoutSeconds: 1, healthCheck: {enabled: false}";

/// A directory that behaves well until told otherwise.
pub(crate) fn directory() -> RunningDirectory {
    // A port that the kernel chose could go to another test while this directory refuses connections.
    let options = Options { listen: ports::free_address(), ..Options::default() };
    Directory::start_on_thread(options).expect("start the scripted directory")
}

/// Returns the endpoint at which clients reach the directory.
pub(crate) fn endpoint(directory: &RunningDirectory) -> Endpoint {
    Endpoint::tcp(directory.addr())
}

/// Starts a directory, and a proxy with the long timeouts of [`PATIENT`].
pub(crate) fn fixture() -> (RunningDirectory, Proxy) {
    fixture_with(|configuration| configuration.section("upstreamPolicy", PATIENT))
}

/// A directory, and a proxy with a custom configuration.
pub(crate) fn fixture_with(configure: impl FnOnce(Configuration) -> Configuration) -> (RunningDirectory, Proxy) {
    let directory = directory();
    let proxy = configure(Configuration::in_front_of(&endpoint(&directory))).start();
    (directory, proxy)
}

/// Two directories, the first preferred, and a proxy with this `upstreamPolicy`.
pub(crate) fn two(policy: &str) -> (RunningDirectory, RunningDirectory, Proxy) {
    let (first, second) = (directory(), directory());
    let proxy = Configuration::default()
        .upstream("first", &endpoint(&first), "priority: 0")
        .upstream("second", &endpoint(&second), "priority: 1")
        .section("upstreamPolicy", policy)
        .start();
    (first, second, proxy)
}

/// The configuration of a proxy with one directory and this `upstreamPolicy`.
pub(crate) fn in_front_of(directory: &RunningDirectory, policy: &str) -> Configuration {
    Configuration::in_front_of(&endpoint(directory)).section("upstreamPolicy", policy)
}

/// Makes the directory perform the action in `announcement` on all its connections, and returns when each has done so.
pub(crate) fn announce(directory: &RunningDirectory, announcement: Announcement) {
    directory.announce(announcement);
    wait::until_true("the announcement to be taken", PATIENCE, || directory.has_announced());
    // The directory has one thread, so it answers this request only after it has acted on all other connections.
    endpoint(directory).connect().who_am_i();
}

/// Makes the directory refuse connections, and closes those that it has.
pub(crate) fn fail(directory: &RunningDirectory) {
    block_on(directory.refuse_connections());
    block_on(directory.drop_connections());
    // A child process that another test starts has a copy of the listening socket for a moment.
    wait::until_true("the port to close", PATIENCE, || endpoint(directory).try_connect().is_err());
}

/// Runs an async command of the scripted directory to completion.
pub(crate) fn block_on<T>(command: impl Future<Output = T>) -> T {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
    runtime.block_on(command)
}

/// Waits until the directory has received `count` binds with this name.
pub(crate) fn received(directory: &RunningDirectory, name: &str, count: u64) {
    wait::until_true("the directory to receive the bind", PATIENCE, || directory.binds(name) >= count);
}

/// Binds on a new connection, and returns `None` if the proxy closes it without a message. The port must be open.
pub(crate) fn login_at_open_port(proxy: &Proxy, name: &str, password: &str) -> Option<u32> {
    proxy.endpoint().connect().try_bind(name, password)
}

/// Sends the operation, and asserts that the connection ends without any message.
#[track_caller]
pub(crate) fn assert_unanswered(connection: &mut Connection, operation: &[u8]) {
    let frames = connection.try_call(operation);
    assert!(frames.is_empty(), "{frames:?}");
}

/// Asserts that the connection ends without a further message, which a client would mistake for its next answer.
#[track_caller]
pub(crate) fn assert_closed_silently(connection: &mut Connection) {
    let frames = connection.frames_to_end();
    assert!(frames.is_empty(), "{frames:?}");
}

/// Asserts that the message is Notice of Disconnection with this result code.
pub(crate) fn assert_notice(frame: &Frame, code: u32) {
    assert_eq!((frame.message_id(), frame.op(), frame.code()), (0, 0x78, code), "{frame:?}");
    let name = b"1.3.6.1.4.1.1466.20036";
    assert!(frame.octets.windows(name.len()).any(|part| part == name), "{frame:?}");
}
