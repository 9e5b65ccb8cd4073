"""A scheduler that gives each pod to the next node in turn."""

import itertools

from kubernetes import client, config, watch


def main() -> None:
    config.load_kube_config()
    api = client.CoreV1Api()
    nodes = itertools.cycle(node.metadata.name for node in api.list_node().items if not node.spec.taints)
    for event in watch.Watch().stream(api.list_pod_for_all_namespaces, field_selector="spec.nodeName="):
        if event["type"] == "ADDED":
            pod = event["object"].metadata
            binding = {"metadata": {"name": pod.name}, "target": {"kind": "Node", "name": next(nodes)}}
            api.create_namespaced_pod_binding(pod.name, pod.namespace, binding, _preload_content=False)


if __name__ == "__main__":
    main()
