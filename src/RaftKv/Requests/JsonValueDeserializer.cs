using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace RaftKv;

/// <summary>Deserializes JSON values.</summary>
internal static class JsonValueDeserializer
{
    /// <exception cref="JsonException">The value is not valid JSON for the type. The message includes the key.</exception>
    public static T? Deserialize<T>(KeyValue pair, JsonTypeInfo<T> typeInfo)
    {
        try
        {
            return JsonSerializer.Deserialize(pair.Value.Span, typeInfo);
        }
        catch (JsonException error)
        {
            throw new JsonException(
                $"The value of the key '{pair.KeyText}' cannot be read as {typeof(T).Name}: {DescribeFault(error, typeInfo)}", error.Path,
                error.LineNumber, error.BytePositionInLine);
        }
    }

    /// <summary>Says why a stored value cannot be read. The serializer's message and path may quote a confidential value.</summary>
    public static string DescribeFault(JsonException error, JsonTypeInfo typeInfo)
    {
        string? firstName = error.Path?.Split('.', '[').ElementAtOrDefault(1);
        string property = typeInfo.Properties.FirstOrDefault(known => known.Name.Equals(firstName, StringComparison.OrdinalIgnoreCase)) is { } match
            ? $" at the property '{match.Name}'"
            : "";
        string position = error is { LineNumber: { } line, BytePositionInLine: { } offset } ? $" (line {line + 1}, byte {offset + 1})" : "";
        // The reader's errors arrive wrapped in the serializer's.
        return error.InnerException is JsonException ? $"it is not valid JSON{position}." : $"it does not fit that type{property}{position}.";
    }
}
