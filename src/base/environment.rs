//! The environment of the process, for the inputs whose format refers to it.

/// For the variables in a Compose file, which `docker compose` takes from the shell. The summary
/// names those that it has used. No simulated component may call this.
#[expect(clippy::disallowed_methods, reason = "the variables are a part of the input")]
pub fn shell_variable(name: &str) -> Option<String> {
    std::env::var(name).ok()
}
