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
        catch (JsonException) when (LockKeyMatcher.Matches(pair))
        {
            throw CreateLockKeyError(pair.KeyText, typeof(T));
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

    private static JsonException CreateLockKeyError(string key, Type type) => new(
        $"The key '{key}' cannot be read as {type.Name}, because it ends with the ID of its lease, like the keys of a lock, semaphore or election "
        + $"named '{key[..Math.Max(0, key.LastIndexOf('/'))]}'. Give locks names under a prefix of their own, such as locks/.");
}
