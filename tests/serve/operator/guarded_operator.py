"""An operator for Sites with a mutating and a validating webhook. It runs with the rights of role.yaml."""

import os
from typing import Any

import kopf
from kubernetes import client, config

config.load_kube_config()


@kopf.on.startup()
def configure(settings: kopf.OperatorSettings, **_: Any) -> None:
    certificate, key = (os.path.join(os.environ["CERTIFICATES"], name) for name in ["crt", "key"])
    settings.admission.server = kopf.WebhookServer(
        addr="127.0.0.1", cafile=certificate, certfile=certificate, pkeyfile=key
    )
    settings.admission.managed = "sites.example.com"
    settings.scanning.disabled = True
    settings.posting.enabled = False


@kopf.on.mutate("sites", operations=["CREATE"])
def owner(patch: kopf.Patch, userinfo: kopf.UserInfo, **_: Any) -> None:
    patch.metadata.annotations["example.com/owner"] = userinfo["username"]


@kopf.on.validate("sites", operations=["CREATE", "UPDATE"])
def limit(namespace: str | None, spec: kopf.Spec, **_: Any) -> None:
    """Calls the API while the API server waits."""
    most = int(client.CoreV1Api().read_namespaced_config_map("limits", namespace).data["replicas"])
    if spec["replicas"] > most:
        raise kopf.AdmissionError(f"at most {most} replicas", code=403)


@kopf.on.create("sites")
def create(name: str, namespace: str | None, spec: kopf.Spec, **_: Any) -> None:
    labels = {"site": name}
    pod = {"metadata": {"labels": labels}, "spec": {"containers": [{"name": "web", "image": "site:1"}]}}
    deployment = {"spec": {"replicas": spec["replicas"], "selector": {"matchLabels": labels}, "template": pod}}
    kopf.adopt(deployment, strict=True)
    client.AppsV1Api().create_namespaced_deployment(namespace, deployment)


@kopf.on.update("sites", field="spec.replicas")
def scale(name: str, namespace: str | None, new: Any, **_: Any) -> None:
    client.AppsV1Api().patch_namespaced_deployment(name, namespace, {"spec": {"replicas": new}})
