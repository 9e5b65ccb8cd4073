"""A policy of protocol 1 that uses each decision. It copies its input to the file that its argument names."""

import json
import os
import sys

waiting, bound = {}, {}
with open(sys.argv[1] if len(sys.argv) > 1 else os.devnull, "w") as copy:
    for line in sys.stdin:
        copy.write(line)
        turn = json.loads(line)
        decisions = [{"wake": 45}] if turn.get("protocol") == 1 else []
        has_news = False
        for event in turn["events"]:
            kind, pod = event["type"], event.get("pod")
            has_news |= kind in ("pending", "ended", "node")
            if kind == "pending":
                waiting[pod] = event
                if event["priority"] > 0 and bound:
                    decisions.append({"preempt": {"pod": min(bound), "for": pod}})
            elif kind == "bound":
                bound[pod] = waiting.pop(pod, event)
            elif kind == "ended":
                waiting.pop(pod, None)
                bound.pop(pod, None)
            elif kind == "feasible" and event["nodes"] and pod in waiting:
                decisions.append({"bind": {pod: event["nodes"][0]}})
                bound[pod] = waiting.pop(pod)
        if has_news:
            gangs = {}
            for pod, event in waiting.items():
                gangs.setdefault(event.get("gang", pod), {})[pod] = None
            decisions += [{"tryBind": pods} for name, pods in gangs.items() if name != "build-1"]
            if "build-1" in waiting:
                decisions.append({"feasible": "build-1"})
        print(json.dumps(decisions), flush=True)
