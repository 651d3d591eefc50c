// Starts the views, and shows the one that the address names.

import {startCluster} from "./cluster.js";
import {showTree, startKeys} from "./keys.js";
import {byId} from "./show.js";
import {startWatch} from "./watch.js";

function showView() {
    const links = [...document.querySelectorAll("nav a")];
    const chosen = links.find(link => link.hash === location.hash) ?? links[0];

    for (const link of links) {
        link.ariaCurrent = link === chosen;
        byId(`${link.hash.slice(1)}-view`).hidden = link !== chosen;
    }
    if (chosen.hash === "#keys" && !byId("tree").querySelector("button")) {
        showTree();
    }
}

addEventListener("hashchange", showView);
showView();
startCluster();
startKeys();
startWatch();
