//! The BindProxy for Kubernetes, and the commands that create the objects that it refers to.

use std::path::{Path, PathBuf};

use super::host_file;
use super::inputs::{InputFile, ServerTls};
use super::setup::{self, CA_FILE, CERTIFICATE_FILE, KEY_FILE, PASSWORD_FILE, Setup, Tracking};
use super::trust::{Server, Verification};
use crate::cli::output::{NewFile, Output, Secrecy, manifest_file};
use crate::cli::quote;

/// Returns the manifest, and the files that the commands read. A secret is copied only if it has no file yet.
pub(super) fn files(setup: &Setup, name: &str) -> Vec<NewFile> {
    let mut files = host_file::trust_files(setup);
    if original_password(setup).is_none() {
        files.extend(host_file::password_file(setup));
    }
    if let Some(tls) = &setup.inputs.server_tls {
        for ((copy, original), pem) in tls_files(tls, name).into_iter().zip([&tls.certificate_pem, &*tls.key_pem]) {
            if original.is_none() {
                files.push(NewFile::new(&copy, pem.as_bytes(), Secrecy::Secret));
            }
        }
    }
    files.push(NewFile::of_lines(&manifest_file(name), &manifest(setup, name)));
    files
}

/// Returns the path of a file that kubectl can read too, unlike a pipe or this process's standard input.
fn rereadable(file: &InputFile) -> Option<&Path> {
    let is_descriptor = ["/dev/stdin", "/dev/fd", "/proc"].iter().any(|prefix| file.path.starts_with(prefix));
    (file.path.is_file() && !is_descriptor).then_some(&file.path)
}

/// Returns the file names for copies of the certificate and the key, and each original file if kubectl can use it.
/// kubectl reads only PEM. A converted copy has its own name, because the original may be in the same folder.
fn tls_files<'a>(tls: &'a ServerTls, name: &str) -> [(String, Option<&'a Path>); 2] {
    [(&tls.certificate, CERTIFICATE_FILE, "crt"), (&tls.key, KEY_FILE, "key")].map(|(file, copy, extension)| {
        let is_pem = file.contents.split(|byte| *byte == b'\n').any(|line| line.starts_with(b"-----BEGIN "));
        if is_pem { (copy.to_owned(), rereadable(file)) } else { (format!("{name}-tls.{extension}"), None) }
    })
}

fn original_password(setup: &Setup) -> Option<&Path> {
    rereadable(setup.inputs.account.as_ref()?.password_file.as_ref()?)
}

fn pin_config_map(name: &str, server: &Server) -> String {
    format!("{name}-{}-pin", server.url.name)
}

fn manifest(setup: &Setup, name: &str) -> Vec<String> {
    let mut spec = vec![if setup.inputs.is_sidecar { "mode: Sidecar" } else { "replicas: 3" }.to_owned()];
    if setup.inputs.server_tls.is_some() {
        spec.push("listeners: [{name: ldaps, port: 636, tls: LDAPS}]".to_owned());
        spec.push(format!("serverTLS: {{secretRef: {{name: {name}-tls}}}}"));
    }
    spec.extend(setup.upstream_lines(|server| match server.verification {
        Verification::Cleartext | Verification::SystemStore => None,
        Verification::CaFile => Some(format!("ca: {{kind: ConfigMap, name: {name}-ca}}")),
        Verification::Pinned(_) => {
            Some(format!("pinnedCertificate: {{kind: ConfigMap, name: {}}}", pin_config_map(name, server)))
        }
    }));
    let credentials = format!("credentialsSecretRef: {{name: {name}-reader}}");
    let options: Vec<String> =
        setup.login.as_ref().map(|_| credentials.clone()).into_iter().chain(setup.directory_options()).collect();
    spec.push(match setup.tracking {
        Tracking::Readable | Tracking::NeedsRights => format!("directory: {{{}}}", options.join(", ")),
        Tracking::NeedsAccount => format!("# directory: {{{credentials}}}"),
        Tracking::Unsupported => "# Account state tracking is not available for this directory.".to_owned(),
    });
    spec.push("cache:".to_owned());
    spec.extend(setup.cache_lines().iter().map(|line| format!("  {line}")));
    if setup.tracking != Tracking::Unsupported {
        spec.extend(setup::SOFT_LOCKOUT_COMMENT.map(str::to_owned));
    }
    if !setup.inputs.is_sidecar {
        spec.push("# The status page shows why a user cannot log in.".to_owned());
        spec.push("# statusPage: {enabled: true}".to_owned());
    }

    let mut lines = setup.heading_lines();
    lines.push("apiVersion: bindproxy.io/v1alpha1".to_owned());
    lines.push("kind: BindProxy".to_owned());
    lines.push(format!("metadata: {{name: {}}}", quote::yaml(name)));
    lines.push("spec:".to_owned());
    lines.extend(spec.iter().map(|line| format!("  {line}")));
    lines
}

pub(super) fn next_steps(setup: &Setup, name: &str, output: &Output) -> Vec<String> {
    let manifest = output.path(&manifest_file(name));
    let mut lines = warnings(setup);
    lines.push(format!("Wrote {}. With the operator installed, run these commands:", manifest.display()));
    let mut commands = Vec::new();
    if setup.used_ca().is_some() {
        commands.push(format!("kubectl create configmap {name}-ca {}", from_file("ca.crt", &output.path(CA_FILE))));
    }
    for server in setup.servers.iter().filter(|server| matches!(server.verification, Verification::Pinned(_))) {
        let source = from_file("ca.crt", &output.path(&setup::pin_file(server)));
        commands.push(format!("kubectl create configmap {} {source}", pin_config_map(name, server)));
    }
    let mut copies = Vec::new();
    let mut path_of = |original: Option<&Path>, copy: &str| -> PathBuf {
        let Some(original) = original else {
            copies.push(quote::shell_path(&output.path(copy)));
            return output.path(copy);
        };
        original.to_owned()
    };
    if let Some(login) = &setup.login {
        commands.push(format!(
            "kubectl create secret generic {name}-reader --from-literal=username={} {}",
            quote::shell(&login.name),
            from_file("password", &path_of(original_password(setup), PASSWORD_FILE))
        ));
    }
    if let Some(tls) = &setup.inputs.server_tls {
        let [certificate, key] =
            tls_files(tls, name).map(|(copy, original)| quote::shell_path(&path_of(original, &copy)));
        commands.push(format!("kubectl create secret tls {name}-tls --cert={certificate} --key={key}"));
    }
    commands.push(format!("kubectl apply --filename={}", quote::shell_path(&manifest)));
    commands.push(format!("kubectl wait --for=condition=Ready bindproxy/{name} --timeout=3m"));
    lines.extend(commands.iter().map(|command| format!("  {command}")));
    if setup.inputs.is_sidecar {
        lines.push("If the operator was installed with sidecarInjection.enabled=true, add the label".to_owned());
        lines.push(format!(
            "bindproxy.io/sidecar: {name} to your application's pod template. Otherwise, apply the patch that"
        ));
        lines
            .push(format!("`kubectl bindproxy inject {name}` prints. Point the application at ldap://127.0.0.1:3389."));
    } else {
        lines.push(format!("Point your applications at ldaps://{name}.NAMESPACE.svc:636."));
        if setup.inputs.server_tls.is_none() {
            lines.push(format!(
                "They must trust the CA in the ConfigMap {name}-server-ca. Mount its key ca.crt, or save"
            ));
            lines.push(format!("the output of `kubectl bindproxy ca {name}`."));
        }
    }
    if !copies.is_empty() {
        lines.push(format!("Then delete {}, which only these commands need.", copies.join(" and ")));
    }
    lines
}

/// Returns kubectl's option for the contents of a file. kubectl splits that option at commas and equals signs, so
/// such a path goes through the standard input.
fn from_file(key: &str, path: &Path) -> String {
    match path.to_str().filter(|text| quote::is_plain(text)) {
        Some(text) => format!("--from-file={key}={text}"),
        None => format!("--from-file={key}=/dev/stdin <{}", quote::shell_path(path)),
    }
}

/// Returns the differences between this host and a pod that the inspection cannot see.
fn warnings(setup: &Setup) -> Vec<String> {
    let mut warnings = Vec::new();
    for server in &setup.servers {
        let place = &server.url.place;
        if server.url.is_loopback() {
            warnings.push(format!("Warning: Pods cannot reach {place}. Set its host to a name that they can reach."));
        }
        if matches!(server.verification, Verification::SystemStore) {
            warnings.push(format!(
                "Warning: Pods trust only public CAs. If a private CA issued the certificate of {place}, use --ca-file."
            ));
        }
    }
    warnings
}
