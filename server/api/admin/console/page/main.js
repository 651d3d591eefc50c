// Starts the views, and shows the one that the address names: #VIEW?PARAMETERS.

import {startCluster} from "./cluster.js";
import {showKeys, startKeys} from "./keys.js";
import {showLeases, startLeases} from "./leases.js";
import {showMemory, startMemory} from "./memory.js";
import {showRequests} from "./requests.js";
import {byId} from "./show.js";
import {startWatch} from "./watch.js";

const SHOW = {keys: showKeys, memory: showMemory, leases: showLeases, requests: showRequests};

function showView() {
    const [, name, parameters] = location.hash.match(/^([^?]*)(.*)/);
    const links = [...document.querySelectorAll("nav a")];
    const chosen = links.find(link => `#${link.dataset.view}` === name) ?? links[0];

    for (const link of links) {
        link.ariaCurrent = link === chosen;
        byId(`${link.dataset.view}-view`).hidden = link !== chosen;
    }
    if (name === "#keys" || name === "#memory") {
        // A visit to another view leaves a search, a key, a draft and a measurement as they are.
        chosen.href = location.hash;
    }
    SHOW[chosen.dataset.view]?.(new URLSearchParams(parameters));
}

addEventListener("hashchange", showView);
showView();
startCluster();
startKeys();
startMemory();
startLeases();
startWatch();
