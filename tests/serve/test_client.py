"""The Python client: sim serve --skip-waits -- python tests/serve/test_client.py"""

import json
import pathlib
import unittest

from kubernetes import client, config, dynamic, stream, utils, watch

HERE = pathlib.Path(__file__).parent
config.load_kube_config()
api = client.ApiClient()
core, apps = client.CoreV1Api(api), client.AppsV1Api(api)


def config_map(name):
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}, "data": {"a": "1"}}


class Client(unittest.TestCase):
    def setUp(self):
        self.namespace = core.create_namespace({"metadata": {"generateName": "python-"}}).metadata.name

    def test_the_models_accept_the_cluster(self):
        self.assertEqual(client.VersionApi(api).get_code().major, "1")
        self.assertIn("apps", [group.name for group in client.ApisApi(api).get_api_versions().groups])
        self.assertIn("worker-1", [node.metadata.name for node in core.list_node().items])

    def test_a_deployment_becomes_ready(self):
        utils.create_from_yaml(api, str(HERE / "shop.yaml"), namespace=self.namespace)
        apps.patch_namespaced_deployment_scale("shop", self.namespace, {"spec": {"replicas": 2}})
        events = watch.Watch().stream(apps.list_namespaced_deployment, self.namespace)
        next(event for event in events if event["object"].status.ready_replicas == 2)
        pod = next(pod for pod in core.list_namespaced_pod(self.namespace).items if pod.status.phase == "Running")
        name = pod.metadata.name
        self.assertIn("started", core.read_namespaced_pod_log(name, self.namespace).lower())
        self.assertIn("Scheduled", [event.reason for event in core.list_namespaced_event(self.namespace).items])
        self.assertTrue(client.DiscoveryV1Api(api).list_namespaced_endpoint_slice(self.namespace).items)
        run = client.CoreV1Api().connect_get_namespaced_pod_exec
        self.assertEqual(stream.stream(run, name, self.namespace, command=["hostname"], stdout=True), f"{name}\n")

    def test_a_watch_repeats_what_happened_since_a_list(self):
        core.create_namespaced_config_map(self.namespace, config_map("old"))
        version = core.list_namespaced_config_map(self.namespace).metadata.resource_version
        core.create_namespaced_config_map(self.namespace, config_map("new"))
        patched = core.patch_namespaced_config_map("new", self.namespace, {"data": {"b": "2"}})
        self.assertEqual(patched.data, {"a": "1", "b": "2"})
        core.delete_collection_namespaced_config_map(self.namespace, field_selector="metadata.name=new")
        events = watch.Watch().stream(
            core.list_namespaced_config_map,
            self.namespace,
            field_selector="metadata.name!=kube-root-ca.crt",
            resource_version=version,
            timeout_seconds=1,
        )
        self.assertEqual([event["type"] for event in events], ["ADDED", "MODIFIED", "DELETED"])

    def test_errors_have_a_status(self):
        core.create_namespaced_config_map(self.namespace, config_map("twice"))
        with self.assertRaises(client.ApiException) as raised:
            core.create_namespaced_config_map(self.namespace, config_map("twice"))
        self.assertEqual(json.loads(raised.exception.body)["reason"], "AlreadyExists")

    def test_the_dynamic_client_applies_on_the_server(self):
        maps = dynamic.DynamicClient(api).resources.get(api_version="v1", kind="ConfigMap")
        applied = maps.server_side_apply(body=config_map("applied"), namespace=self.namespace, field_manager="me")
        self.assertEqual([entry.manager for entry in applied.metadata.managedFields], ["me"])


if __name__ == "__main__":
    unittest.main()
