using System.Buffers;
using System.Text.Json;

namespace RaftKv.EtcdFiles.Members;

/// <summary>Reads and writes members in etcd's JSON format, which omits empty fields.</summary>
internal static class EtcdMemberSerializer
{
    /// <summary>Parses a JSON object. Returns null if the text is not one.</summary>
    public static JsonDocument? TryParse(ReadOnlyMemory<byte> text)
    {
        try
        {
            JsonDocument document = JsonDocument.Parse(text);
            if (document.RootElement.ValueKind == JsonValueKind.Object)
                return document;
            document.Dispose();
            return null;
        }
        catch (JsonException)
        {
            return null;
        }
    }

    /// <summary>Returns the member, updated with the fields that the object contains.</summary>
    public static EtcdMemberInfo MergeJsonFields(EtcdMemberInfo member, JsonElement json) => member with
    {
        PeerUrls = ReadUrls(json, "peerURLs") ?? member.PeerUrls,
        ClientUrls = ReadUrls(json, "clientURLs") ?? member.ClientUrls,
        Name = json.TryGetProperty("name", out JsonElement name) && name.ValueKind == JsonValueKind.String ? name.GetString()! : member.Name,
        IsLearner = member.IsLearner || IsPropertyTrue(json, "isLearner"),
    };

    public static bool IsPropertyTrue(JsonElement json, string name) =>
        json.TryGetProperty(name, out JsonElement value) && value.ValueKind == JsonValueKind.True;

    public static byte[] Serialize(EtcdMemberInfo member)
    {
        ArrayBufferWriter<byte> bytes = new();
        using (Utf8JsonWriter json = new(bytes))
        {
            json.WriteStartObject();
            json.WriteNumber("id", member.Id);
            Serialize(json, "peerURLs", member.PeerUrls);
            if (member.IsLearner)
                json.WriteBoolean("isLearner", true);
            if (member.Name.Length > 0)
                json.WriteString("name", member.Name);
            if (member.ClientUrls.Count > 0)
                Serialize(json, "clientURLs", member.ClientUrls);
            json.WriteEndObject();
        }
        return bytes.WrittenSpan.ToArray();
    }

    private static void Serialize(Utf8JsonWriter json, string name, IReadOnlyList<string> urls)
    {
        json.WriteStartArray(name);
        foreach (string url in urls)
            json.WriteStringValue(url);
        json.WriteEndArray();
    }

    private static string[]? ReadUrls(JsonElement json, string name) =>
        json.TryGetProperty(name, out JsonElement urls) && urls.ValueKind == JsonValueKind.Array
            ? [.. urls.EnumerateArray().Where(url => url.ValueKind == JsonValueKind.String).Select(url => url.GetString()!)]
            : null;
}
