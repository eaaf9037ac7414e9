using System.Runtime.InteropServices;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace RaftKv;

/// <summary>Renames the members that a producer has written in another casing than the contract's.</summary>
internal static class JsonCasingCorrector
{
    /// <summary>Returns the corrected JSON, or null if there is nothing to correct.</summary>
    /// <exception cref="AmbiguousCasingException">Several names fit one member, or one name fits several.</exception>
    public static byte[]? Correct(ReadOnlyMemory<byte> json, JsonTypeInfo info)
    {
        using JsonDocument? document = JsonObjectView.TryParse(json, info.Options);
        if (document is null)
            return null;
        JsonEditor editor = new(json);
        foreach (JsonObjectView view in JsonObjectView.AllIn(document.RootElement, JsonMembers.WithoutNullable(info)))
        {
            string[] missing = [.. view.KnownNames.Where(name => !view.Json.TryGetProperty(name, out _))];
            foreach (string name in missing)
            {
                JsonProperty[] matches = [.. view.Json.EnumerateObject()
                    .Where(member => JsonObjectView.DifferOnlyInCasing(member.Name, name) && !view.KnownNames.Contains(member.Name))];
                if (matches.Length == 0)
                    continue;
                if (matches.Length > 1 || missing.Count(other => JsonObjectView.DifferOnlyInCasing(other, name)) > 1)
                    throw new AmbiguousCasingException(name);
                ReadOnlySpan<byte> written = JsonMarshal.GetRawUtf8PropertyName(matches[0]);
                editor.Replace(editor.PositionOf(written), written.Length, JsonEncodedText.Encode(name).EncodedUtf8Bytes.ToArray());
            }
        }
        return editor.HasEdits ? editor.ToArray() : null;
    }
}

/// <summary>Unlike the serializer's messages, this one quotes nothing of the value.</summary>
internal sealed class AmbiguousCasingException(string name)
    : JsonException($"the property '{name}' is written in another casing, and several names fit. Write it once, as '{name}'.");
