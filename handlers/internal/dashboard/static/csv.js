// Saves tables as CSV files (RFC 4180) that are safe to open in a spreadsheet.
import { saveFile } from '/admin/download.js';

// A spreadsheet runs a cell that starts with one of these characters as a formula.
const formulaStart = /^[=+\-@\t\r]/;
const plainNumber = /^[+-]?\d+(\.\d+)?(e[+-]?\d+)?$/i;

function field(text) {
  const safe = formulaStart.test(text) && !plainNumber.test(text) ? "'" + text : text;
  return /[",\r\n]/.test(safe) ? `"${safe.replaceAll('"', '""')}"` : safe;
}

/**
 * saveCSV downloads rows as a file. The byte order mark makes Excel read it as UTF-8.
 * @param {string} name
 * @param {string[][]} rows
 */
export function saveCSV(name, rows) {
  const lines = rows.map((row) => row.map(field).join(',') + '\r\n');
  saveFile(name, new Blob(['\ufeff', ...lines], { type: 'text/csv' }));
}
