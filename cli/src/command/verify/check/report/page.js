// A button that unfolds every run, so that the whole page can be searched or printed. The page works without it.
const button = document.getElementById("unfold");
button.hidden = false;
button.addEventListener("click", function () {
    const open = button.getAttribute("aria-pressed") !== "true";
    for (const run of document.querySelectorAll("details")) { run.open = open; }
    button.setAttribute("aria-pressed", String(open));
    button.textContent = open ? "Fold all runs" : "Unfold all runs";
});
