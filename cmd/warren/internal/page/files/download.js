// Files for the user: what is shown, as a table for a spreadsheet, or as it is.

/** @param {string} name @param {string | Uint8Array | Blob} content @param {string} type */
export function save(name, content, type) {
  const url = URL.createObjectURL(new Blob([/** @type {BlobPart} */ (content)], { type }));
  const link = document.createElement('a');
  link.href = url;
  link.download = name.replace(/[^\p{L}\p{M}\p{N}_.@-]+/gu, '_').slice(0, 100);
  link.click();
  setTimeout(() => URL.revokeObjectURL(url), 10000);
}

/**
 * A cell of a table. A spreadsheet would compute what looks like a formula: such text begins with an apostrophe.
 * @param {unknown} value
 */
export function cell(value) {
  if (typeof value === 'number') return String(value);
  const text = value === null || value === undefined ? '' : typeof value === 'object' ? JSON.stringify(value) : String(value);
  const safe = /^[\s]*[=+\-@]|^[\t\r\n]/.test(text) ? `'${text}` : text;
  return `"${safe.replaceAll('"', '""')}"`;
}

/** @param {string} name @param {string[]} heads @param {unknown[][]} rows */
export function saveTable(name, heads, rows) {
  const lines = [heads, ...rows].map((row) => row.map(cell).join(','));
  save(`${name}.csv`, `\ufeff${lines.join('\r\n')}\r\n`, 'text/csv'); // the mark tells spreadsheets that it is UTF-8
}
