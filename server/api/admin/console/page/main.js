// Starts the views, and shows the one that the address names: #VIEW?PARAMETERS.

import {startCluster} from "./cluster.js";
import {showKeys, startKeys} from "./keys.js";
import {byId} from "./show.js";
import {startWatch} from "./watch.js";

function showView() {
    const [, name, parameters] = location.hash.match(/^([^?]*)(.*)/);
    const links = [...document.querySelectorAll("nav a")];
    const chosen = links.find(link => `#${link.dataset.view}` === name) ?? links[0];

    for (const link of links) {
        link.ariaCurrent = link === chosen;
        byId(`${link.dataset.view}-view`).hidden = link !== chosen;
    }
    if (name === "#keys") {
        // A visit to another view leaves the search, the key and a draft as they are.
        chosen.href = location.hash;
        showKeys(new URLSearchParams(parameters));
    }
}

addEventListener("hashchange", showView);
showView();
startCluster();
startKeys();
startWatch();
