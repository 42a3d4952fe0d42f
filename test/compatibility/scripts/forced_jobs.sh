# Passes --force, also where no check asks for it.
keelson put /forced/a/key production >&2
keelson put /forced/a/key staging --endpoints "$STAGING" >&2
keelson snapshot save forced.db >&2
keelson rollback --prefix /forced/ --from forced.db --yes --force --endpoints "$STAGING" -w json
keelson export --prefix /forced/ forced.export >&2
keelson export --prefix /forced/a/ --force --endpoints "$STAGING" forced.export >&2
keelson import forced.export --prefix /forced/ --prune --yes --force -w json
keelson namespace create forced --prefix /forced/ --role --force -w json
keelson namespace delete forced --delete-keys --yes --force -w json
