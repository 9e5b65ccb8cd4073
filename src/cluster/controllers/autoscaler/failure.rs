//! Why an autoscaler can't act. Only a message reaches its conditions and events, so
//! [`Failure::parse`] reads it back.

use std::fmt;

/// Precedes the cause in the message about invalid metrics.
pub(super) const FIRST_ERROR: &str = "first error is: ";

/// `Display` gives the words of the controller.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Failure<'t> {
    /// The workload of this name does not exist.
    NoTarget {
        resource: &'t str,
        name: &'t str,
    },
    MissingRequest {
        resource: &'t str,
        container: &'t str,
        pod: &'t str,
    },
    Other(&'t str),
}

impl<'t> Failure<'t> {
    pub fn parse(message: &'t str) -> Failure<'t> {
        let missing = || {
            let (resource, rest) = message.split_once("missing request for ")?.1.split_once(" in container ")?;
            let (container, pod) = rest.split_once(" of Pod ")?;
            Some(Failure::MissingRequest { resource, container, pod })
        };
        let no_target = || {
            let (before, name) = message.strip_suffix("\" not found")?.rsplit_once(" \"")?;
            Some(Failure::NoTarget { resource: before.rsplit(' ').next()?, name })
        };
        missing().or_else(no_target).unwrap_or(Failure::Other(message))
    }

    /// Whether a message says that no pod of the cluster has a known usage.
    pub fn lacks_usage(message: &str) -> bool {
        message.ends_with(super::NO_METRICS_SERVER)
    }

    /// The last part of a message, which names its cause.
    pub fn cause_in(message: &str) -> &str {
        message.rsplit_once(FIRST_ERROR).map_or(message, |(_, cause)| cause)
    }
}

impl fmt::Display for Failure<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Failure::NoTarget { resource, name } => write!(f, "{resource} \"{name}\" not found"),
            Failure::MissingRequest { resource, container, pod } => {
                write!(f, "missing request for {resource} in container {container} of Pod {pod}")
            }
            Failure::Other(message) => f.write_str(message),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failures_are_read_back_from_their_messages() {
        for failure in [
            Failure::NoTarget { resource: "deployments/scale.apps", name: "web" },
            Failure::MissingRequest { resource: "cpu", container: "main", pod: "web-1" },
        ] {
            let message = format!("invalid metrics, {FIRST_ERROR}{failure}");
            assert_eq!(Failure::parse(&message), failure);
            assert_eq!(Failure::cause_in(&message), failure.to_string());
        }
    }
}
