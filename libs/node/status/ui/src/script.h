#pragma once

#include "html.h"

namespace truss::ui {

/// The page's only script, which the content security policy allows by its hash. It fetches the
/// page again, and changes only the nodes that differ, so that scroll positions and selections
/// stay. It never builds markup from strings. If a refresh fails or is late, it shows the banner.
inline constexpr Markup kScript = R"js(
"use strict";
const intervalMs = 10000, oldAfterMs = 15000, timeoutMs = 30000;
const elsewhere = " Try the page of another member.";
let title = document.title, failure = "", busy = false;
// A state dates from its request, because the response can be delayed.
let updated = Date.now() - performance.now() + (performance.getEntriesByType("navigation")[0]?.requestStart ?? 0);
// On a slow connection, the next state is expected to arrive as late as the latest one did.
let delayMs = Date.now() - updated;

const keyOf = node => node.nodeName + " " + node.dataset?.key;

function update(shown, fresh) {
  if (shown.isEqualNode(fresh)) return shown;
  if (shown.nodeType === Node.TEXT_NODE) {
    shown.data = fresh.data;
    return shown;
  }
  for (const name of shown.getAttributeNames()) if (!fresh.hasAttribute(name)) shown.removeAttribute(name);
  for (const {name, value} of fresh.attributes) shown.setAttribute(name, value);
  const unused = [...shown.childNodes];
  const children = [...fresh.childNodes].map(child => {
    const at = unused.findIndex(old => keyOf(old) === keyOf(child));
    return at < 0 ? child : update(unused.splice(at, 1)[0], child);
  });
  for (const old of unused) old.remove();
  children.forEach((child, at) => {
    // Moving a node clears its selection, so the nodes before it make way and are inserted again.
    const selected = child.parentNode === shown && getSelection().containsNode(child, true);
    while (selected && shown.childNodes[at] !== child) shown.childNodes[at].remove();
    if (shown.childNodes[at] !== child) shown.insertBefore(child, shown.childNodes[at] ?? null);
  });
  return shown;
}

function ageText(seconds) {
  const [length, unit] = seconds >= 7200 ? [3600, "hour"] : seconds >= 120 ? [60, "minute"] : [1, "second"];
  return Math.floor(seconds / length).toLocaleString("en", {style: "unit", unit, unitDisplay: "long"});
}

function showAge() {
  const age = Date.now() - updated, old = failure !== "" || age > oldAfterMs + Math.min(delayMs, intervalMs);
  document.body.classList.toggle("old", old);
  document.title = (old ? "Out of date: " : "") + title;
  document.getElementById("age").textContent = ageText(age / 1000);
  document.getElementById("cause").textContent = failure || "No newer state has arrived." + elsewhere;
}

async function refresh() {
  if (busy) return;
  busy = true;
  const requested = Date.now();
  try {
    const response = await fetch(location.origin + location.pathname + location.search,
                                 {headers: {"X-Requested-With": "XMLHttpRequest"}, signal: AbortSignal.timeout(timeoutMs)});
    const fresh = new DOMParser().parseFromString(await response.text(), "text/html");
    if (response.ok && fresh.getElementById("state")) {
      for (const part of ["style", "#state"]) update(document.querySelector(part), fresh.querySelector(part));
      [title, updated, delayMs, failure] = [fresh.title, requested, Date.now() - requested, ""];
    } else if (response.status === 401 || response.status === 403) {
      failure = "Access was denied. Reload the page to log in.";
    } else {
      failure = `The latest refresh did not return this page (HTTP status ${response.status}).` + elsewhere;
    }
  } catch (error) {
    failure = (error.name === "TypeError" ? "This address cannot be reached." : "The latest refresh did not finish.") + elsewhere;
  }
  busy = false;
  showAge();
}

showAge();
setInterval(refresh, intervalMs);
setInterval(showAge, 1000);
// Browsers delay the timers of a hidden tab.
document.addEventListener("visibilitychange", () => {
  showAge();
  if (!document.hidden) refresh();
});
)js";

}  // namespace truss::ui
