"""Services answer as their OpenAPI documents say."""

import json
import urllib.request
from pathlib import Path

import openapi_spec_validator
from openapi_schema_validator import OAS31Validator

import quorate_client as quorate

ANSWERS = {
    "aggregator": [
        "/v1/aggregator",
        "/v1/jobs",
        "/v1/jobs/{job}",
        "/v1/jobs/{job}/frozen",
        "/v1/jobs/{job}/report",
        "/v1/facts",
        "/v1/tokens",
        "/v1/doctor",
    ],
    "authority": ["/v1/authority", "/v1/parties", "/v1/budget", "/v1/facts", "/v1/doctor"],
}


def ask(url, token):
    request = urllib.request.Request(url, headers={"Authorization": f"Bearer {token}"})
    with urllib.request.urlopen(request, timeout=60) as answer:
        return json.load(answer)


def fits(document, content, value):
    """Refuses a value that the schema does not describe."""
    schema = {**content["schema"], "components": document["components"]}
    OAS31Validator(schema).validate(value)


def test_documents_are_valid_and_describe_the_answers():
    with quorate.local(parties=2) as q:
        job = q.create(quorate.Sum(dim=2, max_abs=9, parties=2))
        q.run(lambda party: party.open(job).sum([1, party.index]))
        services = {"aggregator": q.aggregator_url, "authority": q.authority_urls[0]}
        for service, paths in ANSWERS.items():
            store = {"aggregator": "aggregator", "authority": "authority-0"}[service]
            operator = Path(q._folder.name, store, "operator.token").read_text().strip()
            document = ask(f"{services[service]}/v1/openapi.json", operator)
            openapi_spec_validator.validate(document)
            for path in paths:
                content = document["paths"][path]["get"]["responses"]["200"]["content"]
                answer = ask(services[service] + path.format(job=job), operator)
                assert answer or path in ("/v1/tokens", "/v1/budget")
                fits(document, content["application/json"], answer)


def test_the_examples_of_jobs_fit_their_schema(request):
    stored = request.path.parents[3] / "docs" / "openapi" / "aggregator.json"
    document = json.loads(stored.read_text())
    body = document["paths"]["/v1/jobs"]["post"]["requestBody"]["content"]["application/json"]
    assert len(body["examples"]) > 10
    for example in body["examples"].values():
        fits(document, body, example["value"])
