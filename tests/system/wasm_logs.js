// SPDX-License-Identifier: MIT
// Checks that the WebAssembly and native builds produce identical event logs for the same seed.
// usage: wasm_logs.js SCN SCN.JS, where SCN.JS is the playground's scenario runner
"use strict";

const { spawnSync } = require("node:child_process");
const fs = require("node:fs");
const os = require("node:os");
const path = require("node:path");

const SOURCE = path.join(__dirname, "../..");
const [native, program] = process.argv.slice(2).map((name) => path.resolve(name));

function findScenarios(dir) {
    return fs.readdirSync(dir, { withFileTypes: true }).flatMap((entry) => {
        const name = `${dir}/${entry.name}`;
        return entry.isDirectory() ? findScenarios(name) : name.endsWith(".scn") ? [name] : [];
    }).sort();
}

async function main() {
    process.chdir(SOURCE);
    Object.assign(globalThis, { self: globalThis, location: { href: "" }, importScripts() {} }); // emulate a Web Worker's globals
    const load = new Function(`${fs.readFileSync(program, "utf8")}; return scn;`)();
    const wasm = await load({ print() {}, printErr() {} });
    const log = path.join(fs.mkdtempSync(path.join(os.tmpdir(), "logs-")), "log");
    const scenarios = findScenarios("scenarios");

    for (const scenario of scenarios) {
        wasm.FS.mkdirTree(path.dirname(scenario));
        wasm.FS.writeFile(scenario, fs.readFileSync(scenario));
    }

    function haveSameLog(files) {
        const { status } = spawnSync(native, ["run", "--quiet", "--log", log, ...files]);
        const isSameStatus = status === wasm.callMain(["run", "--quiet", "--log", "log", ...files]);
        return isSameStatus && fs.statSync(log).size > 0 && fs.readFileSync(log).equals(Buffer.from(wasm.FS.readFile("log")));
    }

    function findDifferent(files) {
        if (haveSameLog(files)) return [];
        const half = files.length >> 1;
        return half === 0 ? files : [...findDifferent(files.slice(0, half)), ...findDifferent(files.slice(half))];
    }

    const different = findDifferent(scenarios);
    fs.rmSync(path.dirname(log), { recursive: true });
    console.log([`${scenarios.length} scenarios, ${different.length} with a different event log in WebAssembly`, ...different].join("\n"));
    process.exit(different.length > 0 ? 1 : 0);
}

main();
