# Resets the prefix of a test job to a fixture.
keelson put /ci/job1/result passed >&2
printf 'prefix: /fixture/\nkeys:\n  /fixture/seed: "1"\n' >fixture.yaml
keelson import fixture.yaml --prefix /ci/job1/ --prune --yes --force -w json
keelson get --prefix /ci/ -w json
