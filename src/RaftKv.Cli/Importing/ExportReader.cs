using System.Text.Json;

namespace RaftKv.Cli.Importing;

/// <summary>Reads an export one entry at a time. Every mistake is an <see cref="InvalidDataException"/>.</summary>
/// <remarks>
/// Filters change the shape around the entries: jq leaves their array, or a sequence of them, and PowerShell writes a single match without an array.
/// </remarks>
internal sealed class ExportReader
{
    private readonly JsonStreamReader _json;
    private readonly ExportFormat _format;
    private long _entryCount;

    public ExportReader(Stream source, ExportFormat format)
    {
        _format = format;
        _json = new JsonStreamReader(source, () => $"after {_entryCount} entries. {Advice}");
    }

    /// <summary>Whether the export says that its range has more keys.</summary>
    public bool WasLimited { get; private set; }

    private string Advice => $"Import what {_format.Command} writes.";

    public IEnumerable<ExportEntry> ReadEntries()
    {
        JsonTokenType first = _json.Peek(out string? firstField);
        IEnumerable<JsonElement> entries = first switch
        {
            JsonTokenType.None => throw new InvalidDataException("The input is empty, so the export has probably failed."),
            JsonTokenType.StartArray => ReadList(),
            JsonTokenType.StartObject when ExportFormat.All.Any(format => format.IsOuterField(firstField)) => ReadOuterObject(),
            JsonTokenType.StartObject => ReadValuesUntil(JsonTokenType.None),
            _ => throw new InvalidDataException($"The input is not a JSON object or array. {Advice}"),
        };
        bool hasAnyValue = false;
        foreach (JsonElement json in entries)
        {
            ExportEntry entry = ExportEntry.Parse(json, ++_entryCount, _format);
            hasAnyValue |= entry.Value.Length > 0;
            yield return entry;
        }
        if (_json.Peek(out _) != JsonTokenType.None)
            throw new InvalidDataException($"The input is not valid JSON, because more text follows the export. {Advice}");
        if (_format.OmitsEmptyValues && !hasAnyValue)
            throw new InvalidDataException("The export has no value at all. Export a range that has keys, without --keys-only or --count-only.");
    }

    private IEnumerable<JsonElement> ReadOuterObject()
    {
        _json.SkipToken();
        while (_json.Peek(out string? field) == JsonTokenType.PropertyName)
        {
            if (!_format.IsOuterField(field))
            {
                throw new InvalidDataException(
                    $"The input has the unexpected field \"{field}\" around its entries. {Advice} {ExportFormat.SuggestFlagFor(field)}".TrimEnd());
            }
            _json.SkipToken();
            if (field == _format.ListField)
            {
                foreach (JsonElement entry in ReadList())
                    yield return entry;
            }
            else
                WasLimited |= _json.ReadValue().ValueKind == JsonValueKind.True && field == "more";
        }
        _json.SkipToken();
    }

    private IEnumerable<JsonElement> ReadList()
    {
        if (_json.Peek(out _) != JsonTokenType.StartArray)
        {
            // PowerShell writes null if nothing matches.
            if (_json.ReadValue() is { ValueKind: not JsonValueKind.Null } onlyEntry)
                yield return onlyEntry;
            yield break;
        }
        _json.SkipToken();
        foreach (JsonElement entry in ReadValuesUntil(JsonTokenType.EndArray))
            yield return entry;
        _json.SkipToken();
    }

    private IEnumerable<JsonElement> ReadValuesUntil(JsonTokenType end)
    {
        while (_json.Peek(out _) != end)
            yield return _json.ReadValue();
    }
}
