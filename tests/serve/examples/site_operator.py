"""An operator that runs a Deployment for each Site."""

from typing import Any

import kopf
from kubernetes import client, config

config.load_kube_config()


@kopf.on.create("sites")
def create(name: str, namespace: str | None, spec: kopf.Spec, **_: Any) -> dict[str, str]:
    labels = {"site": name}
    pod = {"metadata": {"labels": labels}, "spec": {"containers": [{"name": "web", "image": "site:1"}]}}
    deployment = {"spec": {"replicas": spec["replicas"], "selector": {"matchLabels": labels}, "template": pod}}
    kopf.adopt(deployment, strict=True)
    client.AppsV1Api().create_namespaced_deployment(namespace, deployment)
    return {"deployment": name}


@kopf.on.update("sites", field="spec.replicas")
def scale(name: str, namespace: str | None, new: Any, **_: Any) -> None:
    client.AppsV1Api().patch_namespaced_deployment_scale(name, namespace, {"spec": {"replicas": new}})


@kopf.on.delete("sites")
def delete(body: kopf.Body, **_: Any) -> None:
    kopf.info(body, reason="Closed", message="The garbage collector removes the Deployment")
