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
                $"The value of the key '{pair.KeyText}' cannot be read as {typeof(T).Name}: {error.Message}", error.Path, error.LineNumber,
                error.BytePositionInLine, error);
        }
    }
}
