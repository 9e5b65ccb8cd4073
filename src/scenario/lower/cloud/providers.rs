//! Capacity, allocatable resources and labels of an instance type on EKS, GKE and AKS.

use clustersim_autoscalers::catalog::Provider;

/// The advertised resources of an instance type, before any overhead.
#[derive(Clone, Copy, Debug)]
pub struct AdvertisedSize {
    pub cpu_milli: i64,
    pub memory_mib: i64,
    pub pods: i64,
    pub gpus: i64,
}

/// Estimates the memory that the node reports as its capacity, in MiB.
pub fn capacity_mib(provider: Provider, size: &AdvertisedSize) -> i64 {
    let memory = size.memory_mib.max(0);
    match provider {
        // Karpenter's `vm-memory-overhead-percent` defaults to 7.5 % on both clouds.
        Provider::Eks | Provider::Aks => memory.saturating_mul(925) / 1000,
        // The kernel's share, from Cluster Autoscaler's `cloudprovider/gce/reserved.go`.
        Provider::Gke => {
            let fixed = 16 + 64 * i64::from(memory > 3072) + 8 * i64::from(memory <= 8192);
            (memory - memory / 64 - fixed - (memory.saturating_mul(175) / 100_000).min(248)).max(0)
        }
    }
}

/// Returns the milli-CPU and MiB that pods can request. Neither is negative.
pub fn allocatable(provider: Provider, size: &AdvertisedSize) -> (i64, i64) {
    let (cpu, memory, pods) = (size.cpu_milli.max(0), size.memory_mib.max(0), size.pods.max(0));
    // Sources: Karpenter's `reference/instance-types.md` (EKS), "Plan node sizes" (GKE up to 1.36)
    // and "Node resource reservations" (AKS from 1.29).
    let reserved_cpu = match provider {
        // Shared cores. The size identifies e2-medium, but also matches c2d-highcpu-2.
        Provider::Gke if (cpu, memory) == (2000, 4096) => 1060,
        Provider::Eks | Provider::Gke => tiered(cpu, &[(1000, 600), (1000, 100), (2000, 50), (i64::MAX, 25)]),
        Provider::Aks => tiered(cpu, &[(1000, 600), (1000, 400), (2000, 200), (i64::MAX, 100)]),
    };
    let reserved_memory = match provider {
        Provider::Eks => pods.saturating_mul(11).saturating_add(255),
        Provider::Gke if memory < 1024 => 255,
        Provider::Gke => tiered(memory, &[(4096, 2500), (4096, 2000), (8192, 1000), (114_688, 600), (i64::MAX, 200)]),
        Provider::Aks => pods.saturating_mul(20).saturating_add(50).min(memory / 4),
    };
    // The kubelet's hard eviction threshold is 100 MiB on all three.
    (cpu - reserved_cpu, (capacity_mib(provider, size) - 100).saturating_sub(reserved_memory).max(0))
}

/// Sums the reserved share of `amount` over consecutive tiers: (width, rate in basis points).
fn tiered(mut amount: i64, tiers: &[(i64, i64)]) -> i64 {
    let mut reserved = 0;
    for &(width, rate) in tiers {
        reserved = amount.min(width).saturating_mul(rate).saturating_add(reserved);
        amount -= amount.min(width);
    }
    reserved / 10_000
}

/// Returns the architecture that the name of a type shows: `m8g.large` has Arm cores.
pub fn architecture(provider: Provider, name: &str) -> &'static str {
    let part = |nth| name.split(['.', '-', '_']).nth(nth).unwrap_or_default();
    let options = |nth| split_number(part(nth)).map_or("", |(.., options)| options);
    let is_arm = match provider {
        Provider::Eks => part(0) == "a1" || options(0).starts_with('g'),
        Provider::Gke => options(0) == "a",
        Provider::Aks => options(1).starts_with('p'),
    };
    if is_arm { "arm64" } else { "amd64" }
}

/// Returns the provider's labels by which NodePools and pods select an instance type.
/// A name that is not in the provider's format gets only the labels derived from `size`.
pub fn labels(provider: Provider, name: &str, arch: &str, size: &AdvertisedSize) -> Vec<(String, String)> {
    let [cpu, memory, gpus] = [size.cpu_milli / 1000, size.memory_mib, size.gpus].map(|n| n.to_string());
    let mut parts = vec![("cpu", cpu.as_str()), ("memory", memory.as_str())];
    match provider {
        Provider::Eks => {
            parts.extend((size.gpus > 0).then_some(("gpu-count", gpus.as_str())));
            parts.extend(eks_parts(name, arch, size).unwrap_or_default());
            let karpenter = prefixed("karpenter.k8s.aws/instance-", &parts);
            parts.retain(|(key, _)| ["category", "family", "generation", "size", "cpu", "memory"].contains(key));
            [karpenter, prefixed("eks.amazonaws.com/instance-", &parts)].concat()
        }
        Provider::Gke => {
            let family = name.split_once('-').map(|(family, _)| family).filter(|family| split_number(family).is_some());
            prefixed("cloud.google.com/machine-", family.map(|family| ("family", family)).as_slice())
        }
        Provider::Aks => {
            parts.push(("gpu-count", &gpus));
            if let Some((letters, _, _)) = name.split('_').nth(1).and_then(split_number)
                && name.starts_with("Standard_")
            {
                let version = name.split('_').find_map(|part| part.strip_prefix('v')).unwrap_or("1");
                parts.extend([("name", name), ("family", &letters[..1]), ("version", version)]);
            }
            prefixed("karpenter.azure.com/sku-", &parts)
        }
    }
}

fn eks_parts<'a>(name: &'a str, arch: &str, size: &AdvertisedSize) -> Option<Vec<(&'a str, &'a str)>> {
    let (family, suffix) = name.split_once('.').filter(|(_, suffix)| !suffix.is_empty())?;
    let (category, generation, options) = split_number(family)?;
    let mut parts = vec![("category", category), ("family", family), ("generation", generation), ("size", suffix)];
    let x86 = if options.starts_with('a') || ["g5", "g6", "g6e", "p5"].contains(&family) { "amd" } else { "intel" };
    parts.push(("cpu-manufacturer", if arch == "arm64" { "aws" } else { x86 }));
    let xen = "c1 c3 c4 d2 f1 g2 g3 g3s h1 i2 i3 m1 m2 m3 m4 p2 p3 r3 r4 t1 t2 x1 x1e";
    let hypervisor = if xen.split(' ').any(|old| old == family) { "xen" } else { "nitro" };
    parts.push(("hypervisor", if suffix.starts_with("metal") { "" } else { hypervisor }));
    if size.gpus > 0 && category.starts_with(['g', 'p']) {
        parts.push(("gpu-manufacturer", if family == "g4ad" { "amd" } else { "nvidia" }));
        let models = [("g4dn", "t4"), ("g5", "a10g"), ("g6", "l4"), ("g6e", "l40s"), ("p4d", "a100"), ("p5", "h100")];
        parts.extend(models.iter().find(|(known, _)| *known == family).map(|&(_, model)| ("gpu-name", model)));
    }
    Some(parts)
}

/// Splits `m6id` into (`m`, `6`, `id`). The first two parts are ASCII and not empty.
fn split_number(text: &str) -> Option<(&str, &str, &str)> {
    let (letters, rest) = text.split_at(text.find(|c: char| !c.is_ascii_alphabetic())?);
    let (digits, rest) = rest.split_at(rest.find(|c: char| !c.is_ascii_digit()).unwrap_or(rest.len()));
    (!letters.is_empty() && !digits.is_empty() && !rest.contains('.')).then_some((letters, digits, rest))
}

fn prefixed(prefix: &str, parts: &[(&str, &str)]) -> Vec<(String, String)> {
    parts.iter().map(|(key, value)| (format!("{prefix}{key}"), (*value).to_owned())).collect()
}
