# Refreshes staging from production's snapshot, the second time after staging's data has changed.
keelson put /app/color blue -w json
keelson snapshot save production.db >&2
for round in 1 2; do
  keelson rollback --prefix /app/ --from production.db --yes --force --endpoints "$STAGING" -w json
  keelson get --prefix /app/ --endpoints "$STAGING" -w json
  keelson put /app/color "tested $round" --endpoints "$STAGING" -w json
done
