//! The fields of a pod spec that no component reads.

use super::{Container, Lifecycle, PodSpec};
use crate::without_effect::WithoutEffect;

impl WithoutEffect {
    /// Adds the fields without effect. `at` is the path of the spec.
    pub fn pod_spec(&mut self, spec: &PodSpec, at: &str) {
        let of_admission = ["runtimeClassName", "securityContext", "serviceAccount", "serviceAccountName"];
        self.rest_except(
            &spec.rest,
            at,
            &[&of_admission[..], &["dnsConfig", "dnsPolicy", "imagePullSecrets", "nodeName", "os", "readinessGates"]]
                .concat(),
        );
        for (index, volume) in spec.volumes.iter().enumerate() {
            let at = format!("{at}.volumes[{index}]");
            // Volumes with these sources are ready at once, but one with `gitRepo` never is.
            let sources = ["emptyDir", "hostPath", "downwardAPI", "configMap", "secret", "projected", "gitRepo"];
            self.rest_except(&volume.rest, &at, &sources);
            if let Some(ephemeral) = &volume.ephemeral {
                let claim = &ephemeral.volume_claim_template.spec;
                self.rest(&claim.rest, &format!("{at}.ephemeral.volumeClaimTemplate.spec"));
            }
        }
        if let Some(resources) = &spec.resources {
            self.rest(&resources.rest, &format!("{at}.resources"));
        }
        for (name, containers) in [("containers", &spec.containers), ("initContainers", &spec.init_containers)] {
            for (index, container) in containers.iter().enumerate() {
                self.container(container, &format!("{at}.{name}[{index}]"));
            }
        }
    }

    fn container(&mut self, container: &Container, at: &str) {
        // A command that is not simulated is named among the assumptions.
        let of_process = [
            "args",
            "command",
            "restartPolicyRules",
            "env",
            "envFrom",
            "securityContext",
            "stdin",
            "terminationMessagePath",
            "terminationMessagePolicy",
            "tty",
        ];
        self.rest_except(&container.rest, at, &[&of_process[..], &["volumeMounts", "volumeDevices"]].concat());
        self.rest(&container.resources.rest, &format!("{at}.resources"));
        if let Some(lifecycle) = &container.lifecycle {
            self.lifecycle(lifecycle, &format!("{at}.lifecycle"));
        }
    }

    fn lifecycle(&mut self, lifecycle: &Lifecycle, at: &str) {
        self.rest(&lifecycle.rest, at);
        for (name, hook) in [("preStop", &lifecycle.pre_stop), ("postStart", &lifecycle.post_start)] {
            if let Some(hook) = hook {
                self.rest_except(&hook.rest, &format!("{at}.{name}"), &["exec", "httpGet"]);
            }
        }
    }
}
