# Adds a tenant with a quota, raises the quota when a write is refused, and removes the tenant.
keelson namespace create shop --prefix /shop/ --role --keys 1 -w json
keelson put /shop/a 1 -w json
keelson put /shop/b 1 -w json || echo $?
keelson namespace update shop --keys 2 -w json
keelson put /shop/b 1 -w json
keelson namespace delete shop --delete-keys --yes -w json
