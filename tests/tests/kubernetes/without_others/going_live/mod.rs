//! Runs the commands of docs/going-live-kubernetes.md against a real slapd, with three Apache pods and a Prometheus.
//!
//! An update needs two versions. So the test starts with this build under another version number, and applies the
//! guide's update as soon as the application uses the proxy.

mod desk;
pub(crate) mod directory;
pub(crate) mod intranet;
mod monitoring;
pub(crate) mod page;

use std::fs;

use serde_json::{Value, json};

use bindproxy_tests::kubernetes::bind_proxy::PATIENCE;
use bindproxy_tests::kubernetes::cluster::repository;
use bindproxy_tests::kubernetes::kubectl::must;
use bindproxy_tests::kubernetes::network::Name;
use bindproxy_tests::kubernetes::registry::Registry;
use bindproxy_tests::kubernetes::{Namespace, Pod, alone_with_namespace, cluster, definitions, figures, installation};
use bindproxy_tests::ports;
use bindproxy_tests::slapd::Slapd;

use self::desk::Desk;
use self::directory::{HOST, PASSWORD};
use self::page::Page;

const VERSION: &str = env!("CARGO_PKG_VERSION");
const REGISTRY: &str = "registry.example.org";

#[test]
#[cfg_attr(
    any(not(e2e_full), lacks = "own_cluster"),
    ignore = "takes minutes, and needs a cluster that was started here: make e2e-full"
)]
fn the_going_live_guide_works_from_building_images_through_an_update_to_soft_lockout_and_back() {
    let own = cluster().own();
    alone_with_namespace("going-live", |namespace| {
        let directory = directory::start();
        let port = directory.secure_address().port();
        let _name = Name::known(HOST, cluster().host_address().into());
        let intranet = intranet::deploy(namespace, &format!("ldaps://{HOST}:{port}"), &directory.ca());
        let registry = Registry::in_place_of(REGISTRY, own);
        let _definitions = definitions::make();
        let name = namespace.name();
        let page = Page::read(
            "docs/going-live-kubernetes.md",
            vec![
                ("13636", ports::free_address().port().to_string()),
                ("18443:443", ":443".to_owned()),
                ("-n mail ", format!("-n {name} ")),
                (".mail.svc", format!(".{name}.svc")),
                ("[mail, ", format!("[{name}, ")),
                // Use a new image path for each run, because nodes do not pull a tag again once they have it.
                ("registry.example.org/ldap", format!("{REGISTRY}/{name}")),
                ("docker://registry.example.org", format!("docker://{}", registry.address())),
                ("ldap1.example.org, port: 636", format!("{HOST}, port: {port}")),
                ("ldap1.example.org:636", format!("{HOST}:{port}")),
                ("https://intranet.example.org", intranet),
                // The CRD already exists from the test suite's own Helm release, and other tests have patched it.
                ("--create-namespace", "--create-namespace --force-conflicts".to_owned()),
            ],
        );
        let desk = Desk::new(page, &registry);
        desk.home.write("ldap-ca.crt", directory.ca());
        let guide = Guide { desk, namespace, slapd: &directory.slapd };
        installation::uninstalled_during(cluster(), || guide.follow());
    });
}

struct Guide<'a> {
    desk: Desk,
    namespace: &'a Namespace,
    slapd: &'a Slapd,
}

impl Guide<'_> {
    fn follow(&self) {
        let desk = &self.desk;
        self.install();
        self.start_in_shadow_mode();
        desk.run("LDAP_SERVER=ldaps://corp");
        self.update();

        let proxies = self.namespace.proxies("corp");
        let earlier_warnings = proxies.warnings();
        let pods = proxies.incarnations();
        monitoring::with_the_prometheus_operator(desk, self.namespace);
        desk.edit("+  applications:");
        desk.compare("correct passwords would");
        directory::exempt(self.slapd, &Slapd::dn("apache"));
        self.enforce();
        let prometheus = monitoring::start_prometheus(desk);
        self.explain_after_a_rollout();
        self.open_status_page();
        monitoring::expect_scraped(&prometheus, self.namespace);
        drop(prometheus);
        self.expect_the_example();
        self.return_to_shadow_mode();
        assert_eq!(proxies.incarnations(), pods, "no change of the file has replaced a pod");
        assert_eq!(proxies.warnings(), earlier_warnings);

        self.remove_the_proxies();
        desk.page.expect_all_taken();
    }

    fn install(&self) {
        let desk = &self.desk;
        desk.run("openssl rand");
        directory::create_accounts(
            self.slapd,
            desk.read("directory.password").trim(),
            desk.read("test.password").trim(),
        );
        // `make e2e` has built the programs already.
        desk.page.take("sh", "cargo install");
        desk.check_out_earlier();
        desk.run("skopeo copy");
        // The chart would leave the CRD alone while it belongs to the test suite's Helm release.
        must(&["annotate", "crd", "bindproxies.bindproxy.io", "--overwrite", "meta.helm.sh/release-name=bindproxy"]);
        desk.run("helm install");
    }

    fn start_in_shadow_mode(&self) {
        let desk = &self.desk;
        desk.run("secret generic corp-reader");
        desk.run("cat >corp.yaml");
        desk.apply();
        self.settle();
        desk.compare("mail check");
        let _tunnel = desk.tunnel("service/corp ");
        desk.compare("ldapwhoami");
    }

    /// Waits for the last pod, which `Ready` does not wait for. A person needs longer than that to type the next
    /// command.
    fn settle(&self) {
        let proxies = self.namespace.proxies("corp");
        proxies.reason("Progressing", "False", "Complete");
        proxies.ready();
        proxies.condition("PeersConnected", "True");
        proxies.condition("AccountStateReadable", "True");
    }

    fn update(&self) {
        let proxies = self.namespace.proxies("corp");
        let is_earlier = |pod: &Pod| json!(pod.object().spec).to_string().contains(desk::EARLIER);
        let earlier = || proxies.pods().iter().map(is_earlier).collect::<Vec<_>>();
        assert_eq!(earlier(), [true; 3]);
        self.desk.check_out_present();
        self.desk.run("skopeo copy");
        let statuses = intranet::logins_during(&intranet::pods(self.namespace), || {
            let printed = self.desk.run("/bindproxy --version");
            assert_eq!(printed.matches(&format!("\nbindproxy {VERSION}")).count(), 3, "{printed}");
            self.settle();
        });
        assert_eq!(earlier(), [false; 3]);
        figures::record("going live: logins at Apache during the update", statuses.len() as f64, "");
        assert!(statuses.len() > 3 && statuses.iter().all(|status| status == "200"), "{statuses:?}");
        assert!(self.slapd.binds(&Slapd::dn("alice")) >= statuses.len(), "Apache has answered from a cache");
    }

    fn enforce(&self) {
        self.desk.edit("+  cache: {mode: Enforce");
        self.desk.run("condition=LockoutSafe");
        self.desk.compare("old-password");
        self.expect_protected();
        self.desk.compare("Soft lockout preview");
        self.desk.edit("+  softLockout:");
    }

    /// Checks `explain` after a rollout of the application, when the phone's binds have come from six pod addresses.
    fn explain_after_a_rollout(&self) {
        self.send_old_password();
        self.namespace.must(&["rollout", "restart", "deployment/intranet"]);
        self.send_old_password();
        self.expect_protected();
        let plugin = format!("kubectl bindproxy -n {}", self.namespace.name());
        let explained = self.desk.shell(&format!("{plugin} explain lockout-test"));
        assert!(explained.contains("One device still sends an old password"), "{explained}");
        assert_eq!(explained.matches("through Intranet").count(), 1, "{explained}");
        let offenders = self.desk.shell(&format!("{plugin} offenders"));
        let rows: Vec<&str> = offenders.lines().filter(|row| row.contains("lockout-test")).collect();
        assert!(rows.len() == 1 && rows[0].contains("Intranet"), "{offenders}");

        // `kubectl logs` fails for a pod that vanishes meanwhile.
        self.namespace.until("the old pods to go", PATIENCE, || {
            let pods = self.namespace.must(&["get", "pods", "-l", "app=intranet", "-o", "name"]);
            (pods.lines().count() == 3).then_some(())
        });
        let (_, hint) = explained.lines().find_map(|line| line.split_once("To identify it: ")).expect("a hint");
        assert_eq!(self.desk.shell(hint).matches("[client ").count(), 3, "a line from each pod");
    }

    fn open_status_page(&self) {
        let tunnel = self.desk.tunnel("service/corp-status");
        let log = tunnel.log();
        let local = log.split_whitespace().find(|word| word.starts_with("127.0.0.1:")).expect("the tunnel's address");
        let host = format!("corp-status.{}.svc", self.namespace.name());
        let curl = "curl -sSfL --max-time 60 --cacert corp-server-ca.crt -b cookies -c cookies -o page.html";
        self.desk.shell(&format!("{curl} --connect-to ::{local} https://{host}/"));
        let form = self.desk.read("page.html");
        let (_, token) = form.split_once("name=\"token\" value=\"").expect("a form to sign in");
        let (token, _) = token.split_once('"').expect("the end of the token");

        // The remaining requests go directly to the status page's Service, as they would from an Ingress.
        let service = self.namespace.must(&["get", "service", "corp-status", "-o", "jsonpath={.spec.clusterIP}"]);
        let curl = format!("{curl} --connect-to ::{service}:443");
        let fields = format!("--data-urlencode 'token={token}' -d name=hanna -d password={PASSWORD}");
        self.desk.shell(&format!("{curl} {fields} https://{host}/status/login"));
        self.desk.shell(&format!("{curl} 'https://{host}/status?name=lockout-test'"));
        let page = self.desk.read("page.html");
        assert!(page.contains("through Intranet"), "{page}");
    }

    fn expect_the_example(&self) {
        let example = fs::read_to_string(repository().join("deploy/examples/kubernetes/going-live.yaml"));
        let example = self.desk.page.with_own_names(&example.expect("the example"));
        let parsed = |text: &str| serde_saphyr::from_str::<Value>(text).expect("YAML");
        assert_eq!(parsed(&self.desk.read("corp.yaml")), parsed(&example));
    }

    fn return_to_shadow_mode(&self) {
        self.desk.edit("-  softLockout:");
        let before = self.failures();
        self.send_old_password();
        assert_eq!(self.failures(), before + 3, "every bind is forwarded");
    }

    fn remove_the_proxies(&self) {
        self.desk.run("LDAP_SERVER=ldaps://ldap1");
        self.desk.run("helm uninstall");
        self.namespace.until("the Services and Secrets to go", PATIENCE, || {
            let left = self.namespace.must(&["get", "services,secrets", "-o", "name"]);
            (left.trim() == "service/intranet").then_some(())
        });
        assert_eq!(intranet::log_in(&intranet::pods(self.namespace), "alice", PASSWORD), ["200"; 3]);
    }

    fn send_old_password(&self) {
        assert_eq!(intranet::log_in(&intranet::pods(self.namespace), "lockout-test", "old-password"), ["401"; 3]);
    }

    /// Expects one failed bind in the directory. As the guide says, there may be more if a busy machine delays an
    /// account read or the gossip.
    fn expect_protected(&self) {
        let failures = self.failures();
        println!("slapd has counted {failures} of the old password's binds");
        assert!((1..=2).contains(&failures), "{failures} failures");
    }

    /// Returns how many binds of the test account slapd has refused, by its log.
    fn failures(&self) -> usize {
        self.slapd.refused_binds(&Slapd::dn("lockout-test"))
    }
}
