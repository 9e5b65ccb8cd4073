//! The kernel settings that a pod may ask for (k/k `pkg/kubelet/sysctl`).

use clustersim_base::{KubernetesVersion, Name};
use clustersim_objects::Pod;
use clustersim_objects::kinds::pod::SAFE_SYSCTLS;
use clustersim_objects::print::look::Look;

use super::admission::PodFailure;

/// Rejects a pod with a sysctl that is neither safe nor among the `allowed` ones.
pub(super) fn check_sysctls(pod: &Pod, allowed: &[Name], release: KubernetesVersion) -> Result<(), PodFailure> {
    let Some(context) = pod.spec.rest.get("securityContext") else { return Ok(()) };
    for sysctl in context.list("sysctls") {
        let name = sysctl.text("name").replace('/', ".");
        if !is_allowed(&name, allowed, release) {
            return Err(PodFailure::rejected(
                "SysctlForbidden",
                format!("forbidden sysctl: \"{name}\" not allowlisted"),
            ));
        }
    }
    Ok(())
}

fn is_allowed(name: &str, allowed: &[Name], release: KubernetesVersion) -> bool {
    let safe =
        SAFE_SYSCTLS.iter().filter(|(since, _)| *since <= release.minor()).flat_map(|(_, names)| names.split(' '));
    safe.chain(allowed.iter().map(Name::as_str)).any(|pattern| match pattern.strip_suffix('*') {
        Some(prefix) => name.starts_with(prefix),
        None => name == pattern,
    })
}

#[cfg(test)]
mod tests {
    #[test]
    fn an_unsafe_sysctl_needs_its_name_or_a_pattern() {
        for (name, allowed, expected) in [
            ("net.ipv4.tcp_syncookies", "", true),
            ("net.ipv4.tcp_notsent_lowat", "", false),
            ("net.core.somaxconn", "", false),
            ("net.core.somaxconn", "net.core", false),
            ("net.core.somaxconn", "net.*", true),
            ("kernel.msgmax", "kernel.msgmax", true),
            ("kernel.msgmax", "net.*", false),
        ] {
            assert_eq!(
                super::is_allowed(name, &[allowed.into()], super::KubernetesVersion::V1_36),
                expected,
                "{name} with {allowed}"
            );
        }
    }
}
