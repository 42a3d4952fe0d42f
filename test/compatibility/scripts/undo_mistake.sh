# Rolls back a deleted folder, undoes that, and copies the earlier state to staging.
keelson put /acme/config blue >&2
revision=$(keelson put /acme/users/alice admin -w json | grep -o '"revision":[0-9]*' | cut -d: -f2)
keelson del --prefix /acme/ -w json
keelson rollback --prefix /acme/ --to-revision "$revision" --plan-file acme.plan --yes -w json
keelson get --prefix /acme/ -w json
keelson rollback --undo acme.plan --yes -w json
keelson export --prefix /acme/ --to-revision "$revision" acme.export >&2
keelson import acme.export --prefix /acme-copy/ --yes --endpoints "$STAGING" -w json
keelson get --prefix /acme-copy/ --endpoints "$STAGING" -w json
