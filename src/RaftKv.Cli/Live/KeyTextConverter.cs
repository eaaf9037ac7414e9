using System.Globalization;
using System.Text;
using System.Text.Json.Nodes;
using System.Text.Unicode;
using RaftKv.Cli.Tools;

namespace RaftKv.Cli.Live;

/// <summary>Converts binary keys and values to and from text.</summary>
internal static class KeyTextConverter
{
    /// <summary>Parses a key from the command line.</summary>
    public static byte[] Parse(string text, bool isHex)
    {
        try
        {
            return isHex ? Convert.FromHexString(text) : Encoding.UTF8.GetBytes(text);
        }
        catch (FormatException)
        {
            throw new IOException($"With --hex, a key must be pairs of hexadecimal digits, such as 6b6579, but the key is '{text}'.");
        }
    }

    /// <summary>Formats a key for a line of text.</summary>
    public static string Format(ReadOnlySpan<byte> key, bool isHex) => isHex ? Convert.ToHexStringLower(key) : TerminalEscaper.Escape(key);

    public static string FormatCount(long count) => count == 1 ? "1 key" : $"{count} keys";

    /// <summary>Describes a pair as JSON. A key or value that is not UTF-8 is written as <c>keyBase64</c> or <c>valueBase64</c>.</summary>
    public static JsonObject ToJson(KeyValue pair, bool includeValue)
    {
        JsonObject json = [];
        AddTextOrBase64(json, "key", pair.Key.Span);
        if (includeValue)
            AddTextOrBase64(json, "value", pair.Value.Span);
        (json["createRevision"], json["modRevision"], json["version"]) = (pair.CreateRevision, pair.ModRevision, pair.Version);
        if (pair.Lease != 0)
            json["lease"] = pair.Lease.ToString("x", CultureInfo.InvariantCulture);
        return json;
    }

    /// <summary>Adds bytes as text, or in base64 under a name that ends with <c>Base64</c>.</summary>
    public static void AddTextOrBase64(JsonObject json, string name, ReadOnlySpan<byte> bytes)
    {
        if (Utf8.IsValid(bytes))
            json[name] = Encoding.UTF8.GetString(bytes);
        else
            json[$"{name}Base64"] = Convert.ToBase64String(bytes);
    }
}
