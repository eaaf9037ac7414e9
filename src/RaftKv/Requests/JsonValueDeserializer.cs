using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace RaftKv;

/// <summary>Deserializes JSON values.</summary>
internal static class JsonValueDeserializer
{
    /// <exception cref="JsonException">The value is not valid JSON for the type. The message includes the key.</exception>
    public static T? Read<T>(KeyValue pair, JsonTypeInfo<T> type)
    {
        try
        {
            return JsonSerializer.Deserialize(pair.Value.Span, type);
        }
        catch (JsonException error)
        {
            throw new JsonException(
                $"The value of the key '{pair.KeyText}' cannot be read as {typeof(T).Name}: {error.Message}", error.Path, error.LineNumber,
                error.BytePositionInLine, error);
        }
    }
}
