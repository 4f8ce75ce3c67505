//! Builds the project's programs from the current sources.
//!
//! The programs belong to other Cargo packages, so `cargo test --test openldap` does not build them. Without this
//! module, it would test outdated binaries.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::LazyLock;

use crate::{process, reaper};

/// The environment variable that selects a different proxy binary to test.
const PROXY_VARIABLE: &str = "BINDPROXY_BIN";

/// Returns the path of the proxy under test.
pub fn proxy() -> PathBuf {
    static BUILT: LazyLock<PathBuf> = LazyLock::new(|| current("bindproxy"));
    match std::env::var_os(PROXY_VARIABLE) {
        Some(path) => path.into(),
        None => BUILT.clone(),
    }
}

/// Returns the path of the plugin for kubectl.
pub fn plugin() -> PathBuf {
    static BUILT: LazyLock<PathBuf> = LazyLock::new(|| current("kubectl-bindproxy"));
    BUILT.clone()
}

fn current(name: &str) -> PathBuf {
    let test = std::env::current_exe().expect("the path of this test");
    let builds = test.ancestors().find(|folder| folder.ends_with("build"));
    let folder = builds.and_then(Path::parent).expect("a test lies below target/PROFILE/build");
    let program = folder.join(name);
    let Some(cargo) = std::env::var_os("CARGO") else {
        // The test binary was started without Cargo, perhaps on a machine without Rust, so the program cannot be built
        // here.
        assert!(program.exists(), "{} is not there: run this test with `cargo test`", program.display());
        return program;
    };
    process::run(&mut build_command(Path::new(&cargo), name, folder));

    // Another build can replace the program while this suite runs. A hard link keeps the binary that the suite started
    // with.
    let kept = folder.join("under-test").join(std::process::id().to_string());
    std::fs::create_dir_all(&kept).expect("make the folder for the programs under test");
    reaper::remove_directory(&kept);
    let link = kept.join(name);
    // Remove any link left by an earlier process that had the same ID.
    let _ = std::fs::remove_file(&link);
    std::fs::hard_link(&program, &link).unwrap_or_else(|error| panic!("link {}: {error}", program.display()));
    link
}

/// Returns the command that builds a program into `folder`, the way in which this test was built.
fn build_command(cargo: &Path, name: &str, folder: &Path) -> Command {
    let mut command = Command::new(cargo);
    command.current_dir(env!("CARGO_MANIFEST_DIR"));
    // Naming a test among the build targets gives the libraries the same Cargo features as in the tests, so they are
    // not built again.
    command.args(["build", "--workspace", "--test=directory", "--bin", name]);

    let profile = folder.file_name().expect("the folder of a profile");
    if profile != "debug" {
        command.arg("--profile").arg(profile);
    }
    let mut target_folder = folder.parent().expect("the target folder");
    if target_folder.ends_with(env!("TARGET_TRIPLE")) {
        command.args(["--target", env!("TARGET_TRIPLE")]);
        target_folder = target_folder.parent().expect("the target folder");
    }
    command.arg("--target-dir").arg(target_folder);

    // `.ci/test` sets `RUSTC_BOOTSTRAP` only for running the test. Passing it to the build would rebuild some
    // libraries.
    match option_env!("RUSTC_BOOTSTRAP") {
        Some(value) => command.env("RUSTC_BOOTSTRAP", value),
        None => command.env_remove("RUSTC_BOOTSTRAP"),
    };
    command
}
