using System.Text;
using System.Text.Json;
using RaftKv.Coordination;
using RaftKv.Hosting;

namespace RaftKv.Cli.Importing;

/// <summary>One key of an export.</summary>
/// <param name="Number">Its position in the export, from 1.</param>
/// <param name="Key">The key.</param>
/// <param name="Value">The value.</param>
/// <param name="HasLease">Whether the key had a lease or a time to live.</param>
/// <param name="HasFlags">Whether Consul had stored a number beside the value.</param>
internal sealed record ExportEntry(long Number, byte[] Key, byte[] Value, bool HasLease, bool HasFlags)
{
    private static readonly byte[] OwnKeyPrefix = Encoding.UTF8.GetBytes(WorkPrefix.DefaultValue);

    /// <exception cref="InvalidDataException">The entry has a mistake, or a key that must not be imported.</exception>
    public static ExportEntry Parse(JsonElement json, long number, ExportFormat format)
    {
        (byte[]? key, byte[]? value, bool hasLease, bool hasFlags) = (null, null, false, false);
        InvalidDataException Mistake(string text) => new($"Entry {number}{(key is [_, ..] ? $" ({KeySample.Quote(key)})" : "")} {text}");
        byte[]? ReadBytes(JsonProperty field) => field.Value.ValueKind switch
        {
            JsonValueKind.Null => null,
            not JsonValueKind.String => throw Mistake($"has a \"{field.Name}\" that is not a string. Put it in quotes, and escape its own."),
            _ when !format.Base64Fields.Contains(field.Name) => Encoding.UTF8.GetBytes(field.Value.GetString()!),
            _ => field.Value.TryGetBytesFromBase64(out byte[]? bytes) ? bytes : throw Mistake($"has a \"{field.Name}\" that is not Base64."),
        };

        if (json.ValueKind != JsonValueKind.Object)
            throw Mistake("is not an object with \"key\" and \"value\".");
        try
        {
            // The names are checked first, because a wrong format explains any other mistake. A field such as "ttl" must not be dropped in silence.
            if (json.EnumerateObject().Select(static field => field.Name)
                .FirstOrDefault(name => name is not ("key" or "value") && !format.EntryFields.Contains(name)) is { } unknownField)
            {
                throw Mistake($"has the unknown field \"{unknownField}\". " + (ExportFormat.SuggestFlagFor(unknownField)
                    ?? $"Import what {format.Command} writes, or select another program's format with --from."));
            }
            foreach (JsonProperty field in json.EnumerateObject())
            {
                switch (field.Name)
                {
                    case "key" or "keyBase64":
                        key = ReadBytes(field) is not { } keyBytes ? key : key is null ? keyBytes : throw Mistake("has more than one key.");
                        break;
                    case "value" or "valueBase64":
                        value = ReadBytes(field) is not { } bytes ? value : value is null ? bytes : throw Mistake("has more than one value.");
                        break;
                    case "lease":
                        hasLease |= field.Value.ToString() is not ("" or "0");
                        break;
                    case "flags":
                        hasFlags |= field.Value.ToString() is not ("" or "0");
                        break;
                }
            }
        }
        catch (InvalidOperationException)
        {
            throw Mistake("has an escape that is half of a surrogate pair. Write bytes that are not text as \"keyBase64\" or \"valueBase64\".");
        }

        if (key is not [_, ..])
            throw Mistake("has no key.");
        if (value is null && !format.OmitsEmptyValues)
            throw Mistake($"has no value. Export the keys with {format.Command}.");
        // Their names and values refer to the revisions and leases of their own cluster.
        const string Advice = "Export a prefix without such keys, or copy the whole cluster with raftkv snapshot.";
        if (QueueKeyLayout.IsKeyOfAnyQueue(key))
            throw Mistake($"belongs to a queue, which cannot be imported. {Advice}");
        if (key.AsSpan().StartsWith(OwnKeyPrefix))
            throw Mistake($"is one of RaftKv's own keys for jobs, queues and objects, which cannot be imported. {Advice}");
        return new ExportEntry(number, key, value ?? [], hasLease, hasFlags);
    }
}
