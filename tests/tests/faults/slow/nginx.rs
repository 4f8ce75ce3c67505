//! nginx in front of the proxy. nginx sends only version 1 of the PROXY protocol header.

use std::net::Ipv4Addr;
use std::process::Command;

use bindproxy_tests::ldap::Endpoint;
use bindproxy_tests::process::Process;
use bindproxy_tests::scratch::Scratch;
use bindproxy_tests::wait::PATIENCE;
use bindproxy_tests::{packages, ports};

use crate::fixture::{ALICE, ALICE_PASSWORD, fixture_with};

const NGINX: &str = "/usr/sbin/nginx";

#[test]
#[cfg_attr(not(feature = "slow"), ignore = "make test-slow")]
fn the_proxy_gets_the_client_address_from_nginx() {
    packages::require(&[NGINX]);
    let [front, back, secure_front, secure_back] = [(); 4].map(|()| ports::free_address());
    let header = "proxyProtocol: {mode: V1, trustedCIDRs: [127.0.0.1/32]}";
    let (directory, proxy) = fixture_with(|c| {
        c.listener(&format!("name: nginx, address: '{back}', {header}"))
            .listener(&format!("name: nginx-tls, address: '{secure_back}', tls: LDAPS, {header}"))
    });
    let files = Scratch::new("nginx");
    let file = files.write(
        "nginx.conf",
        format!(
            "load_module /usr/lib/nginx/modules/ngx_stream_module.so; daemon off; master_process off; pid {}; events {{}}\n\
             stream {{ proxy_protocol on; server {{ listen {front}; proxy_pass {back}; }}\n\
             server {{ listen {secure_front}; proxy_pass {secure_back}; }} }}\n",
            files.join("pid").display()
        ),
    );
    let mut nginx =
        Process::start("nginx", Command::new(NGINX).args(["-e", "stderr", "-c"]).arg(file), &files.join("log"));
    nginx.wait_until("its ports", PATIENCE, || Endpoint::tcp(secure_front).try_connect().is_ok());

    for _ in 0..3 {
        assert_eq!(Endpoint::tcp(front).connect_from(Ipv4Addr::new(127, 0, 0, 77)).bind(ALICE, "stale"), 49);
    }
    assert_eq!(directory.binds(ALICE), 1);
    let (_, offenders) = proxy.get("/api/v1/offenders").expect("an answer");
    assert!(offenders.contains("\"source\":\"127.0.0.77\""), "{offenders}");
    let secure = Endpoint::tcp(secure_front).secured(proxy.ldaps().security, &proxy.authority().ca_file);
    assert_eq!(secure.connect().bind(ALICE, ALICE_PASSWORD), 0);
}
