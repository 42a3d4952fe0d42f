# Removes a tenant, and later sets it up again for the same customer, who may see its own history.
keelson namespace create back --prefix /back/ --role -w json
keelson put /back/a 1 -w json
keelson namespace delete back --delete-keys --yes -w json
keelson namespace create back --prefix /back/ --role --force -w json
