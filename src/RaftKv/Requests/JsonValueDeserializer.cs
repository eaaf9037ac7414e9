using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using System.Text.Unicode;

namespace RaftKv;

/// <summary>Deserializes JSON values.</summary>
internal static class JsonValueDeserializer
{
    /// <exception cref="JsonException">The value is not valid JSON for the type. The message includes the key.</exception>
    public static T? Deserialize<T>(KeyValue pair, JsonTypeInfo<T> typeInfo)
    {
        try
        {
            return JsonSerializer.Deserialize(SkipByteOrderMark(pair.Value.Span), typeInfo);
        }
        catch (JsonException) when (LockKeyMatcher.Matches(pair))
        {
            throw CreateLockKeyError(pair.KeyText, typeof(T));
        }
        catch (JsonException error)
        {
            throw new JsonException(
                $"The value of the key '{pair.KeyText}' cannot be read as {typeof(T).Name}: {DescribeFault(error, pair.Value.Span, typeInfo)}",
                error.Path, error.LineNumber, error.BytePositionInLine);
        }
    }

    /// <summary>Some editors begin a file with this mark, and RFC 8259 lets a parser ignore it.</summary>
    public static ReadOnlySpan<byte> SkipByteOrderMark(ReadOnlySpan<byte> value) => value is [0xEF, 0xBB, 0xBF, .. var rest] ? rest : value;

    /// <summary>Says why a stored value cannot be read. The serializer's message and path may quote a confidential value.</summary>
    public static string DescribeFault(JsonException error, ReadOnlySpan<byte> value, JsonTypeInfo typeInfo)
    {
        value = SkipByteOrderMark(value);
        if (value.Trim(" \t\r\n"u8).IsEmpty)
            return "it is empty.";
        if (value is [0xFF, 0xFE, ..] or [0xFE, 0xFF, ..] or [> 0, 0, > 0, 0, ..] or [0, > 0, 0, > 0, ..])
            return "it looks like UTF-16 text. Save it as UTF-8.";
        if (!Utf8.IsValid(value))
            return "it is not UTF-8 text. Save it as UTF-8.";
        string? firstName = error.Path?.Split('.', '[').ElementAtOrDefault(1);
        string property = typeInfo.Properties.FirstOrDefault(known => known.Name.Equals(firstName, StringComparison.OrdinalIgnoreCase)) is { } match
            ? $" at the property '{match.Name}'"
            : "";
        string position = error is { LineNumber: { } line, BytePositionInLine: { } offset } ? $" (line {line + 1}, byte {offset + 1})" : "";
        // The reader's errors arrive wrapped in the serializer's.
        if (error.InnerException is JsonException)
            return $"it is not valid JSON{position}.{SuggestSyntaxFix(error, value)}";
        return error.Path == "$" && typeInfo.Properties.FirstOrDefault(IsMissing) is { } missing
            ? $"it lacks the required property '{missing.Name}'."
            : $"it does not fit that type{property}{position}.";

        bool IsMissing(JsonPropertyInfo known) => known.IsRequired && error.Message.Contains("missing required", StringComparison.Ordinal)
            && error.Message.Contains($"'{known.Name}'", StringComparison.Ordinal);
    }

    // Recognizes the usual mistakes in files that people edit, by the text at which the reader stopped.
    private static string SuggestSyntaxFix(JsonException error, ReadOnlySpan<byte> json)
    {
        int lineStart = 0;
        for (long line = 0; line < error.LineNumber; line++)
            lineStart += json[lineStart..].IndexOf((byte)'\n') + 1;
        int offset = (int)Math.Clamp(lineStart + (error.BytePositionInLine ?? 0), 0, json.Length);
        return json[offset..] switch
        {
            [] => " It ends too early.",
            [(byte)'/', (byte)'/' or (byte)'*', ..] => " Remove the comment.",
            [(byte)'}' or (byte)']', ..] when json[..offset].TrimEnd(" \t\r\n"u8) is [.., (byte)','] => " Remove the trailing comma.",
            [(byte)'\'', ..] or [0xE2, 0x80, >= 0x98 and <= 0x9E, ..] => " Use straight double quotes.",
            [0xC2, 0xA0, ..] or [0xE2, 0x80, 0x8B, ..] or [0xEF, 0xBB, 0xBF, ..] or [< 0x20, ..] => " Remove or escape the invisible character.",
            _ => "",
        };
    }

    private static JsonException CreateLockKeyError(string key, Type type) => new(
        $"The key '{key}' cannot be read as {type.Name}, because it ends with the ID of its lease, like the keys of a lock, semaphore or election "
        + $"named '{key[..Math.Max(0, key.LastIndexOf('/'))]}'. Give locks names under a prefix of their own, such as locks/.");
}
