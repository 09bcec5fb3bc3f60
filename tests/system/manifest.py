"""manifest: reads packaging/kubernetes/zgrid.yaml, and does with it what the kubelet would.

SPDX-License-Identifier: MPL-2.0
"""
import os
import re
import ssl
import urllib.error
import urllib.request

import yaml

from cluster import SOURCE

with open(os.path.join(SOURCE, "packaging", "kubernetes", "zgrid.yaml"), encoding="utf-8") as _file:
    TEXT = _file.read()
DOCUMENTS = {(one["kind"], one["metadata"]["name"]): one for one in yaml.safe_load_all(TEXT)}
STATEFUL_SET = DOCUMENTS["StatefulSet", "zgrid"]["spec"]
POD = STATEFUL_SET["template"]["spec"]
CONTAINER = POD["containers"][0]
MOUNTS = {mount["name"]: mount["mountPath"] for mount in CONTAINER["volumeMounts"]}
INGRESS = DOCUMENTS["NetworkPolicy", "zgrid"]["spec"]["ingress"]


def keys_command(namespace):
    """The shell command, from the comment at the top, that creates the credentials."""
    return "ns=%s; %s" % (namespace, re.search(r"zgrid keys new .*", TEXT)[0])


def variables(pod, namespace):
    """The environment of a pod's container."""
    fields = {"metadata.name": pod, "metadata.namespace": namespace,
              "metadata.labels['topology.kubernetes.io/zone']": "zone-of-" + pod}
    found = {}
    for one in CONTAINER["env"]:
        if "value" in one:
            found[one["name"]] = re.sub(r"\$\((\w+)\)", lambda reference: found[reference[1]], one["value"])
        else:
            found[one["name"]] = fields[one["valueFrom"]["fieldRef"]["fieldPath"]]
    return found


def probe(name, address):
    """Whether that probe of the container succeeds."""
    where = CONTAINER[name]["httpGet"]
    port = next(port["containerPort"] for port in CONTAINER["ports"] if port["name"] == where["port"])
    url = "%s://%s:%d%s" % (where["scheme"].lower(), address, port, where["path"])
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE  # The kubelet does not verify either.
    try:
        with urllib.request.urlopen(url, timeout=10, context=context) as answer:
            return answer.status == 200
    except (urllib.error.URLError, OSError):
        return False
