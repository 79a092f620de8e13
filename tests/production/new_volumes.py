"""A new file system is not quite empty."""
from site_of_test import Cluster, Site


def count_as_empty(site: Site) -> None:
    recovered = [site.work / volume / "lost+found/#12" for volume in ("cluster", "backup", "used")]
    for file in recovered:
        file.parent.mkdir(parents=True)
        file.touch()
    cluster = Cluster(site, "--shards", "1", secured=False)
    cluster.run("collection", "create", "shop.orders")
    cluster.run("backup", "create", "backup")
    (site.work / "used/letter").touch()
    site.refused("not an empty directory", "backup", "create", "used", "--proxy", cluster.proxy)
    assert all(file.exists() for file in recovered)
