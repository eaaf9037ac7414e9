using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using System.Text.Unicode;

namespace RaftKv;

/// <summary>Deserializes the values of all typed reads.</summary>
internal static class JsonValueDeserializer
{
    /// <exception cref="JsonException">The value is not valid JSON for the type. The message includes the key.</exception>
    public static T? Deserialize<T>(KeyValue pair, JsonTypeInfo<T> typeInfo) => Deserialize(pair, typeInfo, out _);

    /// <inheritdoc cref="Deserialize{T}(KeyValue, JsonTypeInfo{T})"/>
    public static T? Deserialize<T>(KeyValue pair, JsonTypeInfo<T> typeInfo, out bool mayHaveUnknownMembers)
    {
        try
        {
            return Deserialize(pair.Value, typeInfo, out mayHaveUnknownMembers);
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

    /// <exception cref="JsonException">The value is not valid JSON for the type. Show it only through <see cref="DescribeFault"/>.</exception>
    public static T? Deserialize<T>(ReadOnlyMemory<byte> value, JsonTypeInfo<T> typeInfo, out bool mayHaveUnknownMembers)
    {
        ArgumentNullException.ThrowIfNull(typeInfo);
        ReadOnlyMemory<byte> json = SkipByteOrderMark(value);
        mayHaveUnknownMembers = true;
        byte[]? corrected;
        try
        {
            T? result = UnknownMemberDetector.Deserialize(json.Span, typeInfo, out SkippedMembers skipped);
            mayHaveUnknownMembers = skipped != SkippedMembers.None;
            if (!skipped.HasFlag(SkippedMembers.OtherCasing) || (corrected = JsonCasingCorrector.Correct(json, typeInfo)) is null)
                return result;
        }
        catch (Exception failure) when (failure is not (AmbiguousCasingException or OutOfMemoryException) && Utf8.IsValid(json.Span))
        {
            // A required member, a discriminator or an argument that a constructor validates may be present in another casing.
            if ((corrected = JsonCasingCorrector.Correct(json, typeInfo)) is null)
                throw;
        }
        return JsonSerializer.Deserialize(corrected, typeInfo);
    }

    /// <summary>Some editors begin a file with this mark, and RFC 8259 lets a parser ignore it.</summary>
    public static ReadOnlyMemory<byte> SkipByteOrderMark(ReadOnlyMemory<byte> value) => value[ByteOrderMarkLength(value.Span)..];

    /// <summary>Says why a stored value cannot be read. The serializer's message and path may quote a confidential value.</summary>
    public static string DescribeFault(JsonException error, ReadOnlySpan<byte> value, JsonTypeInfo typeInfo)
    {
        if (error is AmbiguousCasingException)
            return error.Message;
        value = value[ByteOrderMarkLength(value)..];
        if (value.Trim(" \t\r\n"u8).IsEmpty)
            return "it is empty.";
        if (value is [0xFF, 0xFE, ..] or [0xFE, 0xFF, ..] or [> 0, 0, > 0, 0, ..] or [0, > 0, 0, > 0, ..])
            return "it looks like UTF-16 text. Save it as UTF-8.";
        if (!Utf8.IsValid(value))
            return "it is not UTF-8 text. Save it as UTF-8.";
        string? firstName = error.Path?.Split('.', '[').ElementAtOrDefault(1);
        JsonPropertyInfo? match = typeInfo.Properties.FirstOrDefault(known => known.Name.Equals(firstName, StringComparison.OrdinalIgnoreCase));
        string property = match is null ? "" : $" at the property '{match.Name}'";
        string position = error is { LineNumber: { } line, BytePositionInLine: { } offset } ? $" (line {line + 1}, byte {offset + 1})" : "";
        // The reader's errors arrive wrapped in the serializer's.
        if (error.InnerException is JsonException)
            return $"it is not valid JSON{position}.{SuggestSyntaxFix(error, value)}";
        return error.Path == "$" && typeInfo.Properties.FirstOrDefault(IsMissing) is { } missing
            ? $"it lacks the required property '{missing.Name}'."
            : $"it does not fit that type{property}{position}.{DescribeExpectedValue(match)}";

        bool IsMissing(JsonPropertyInfo known) => known.IsRequired && error.Message.Contains("missing required", StringComparison.Ordinal)
            && error.Message.Contains($"'{known.Name}'", StringComparison.Ordinal);
    }

    private static int ByteOrderMarkLength(ReadOnlySpan<byte> value) => value is [0xEF, 0xBB, 0xBF, ..] ? 3 : 0;

    private static string DescribeExpectedValue(JsonPropertyInfo? property)
    {
        // A custom converter has its own format.
        if (property is not { CustomConverter: null } || property.Options.Converters.Any(converter => converter.CanConvert(property.PropertyType)))
            return "";
        Type type = Nullable.GetUnderlyingType(property.PropertyType) ?? property.PropertyType;
        return (type == typeof(DateTimeOffset) ? TypeCode.DateTime : Type.GetTypeCode(type)) switch
        {
            _ when type.IsEnum => $" Write a value of {type.Name}.",
            TypeCode.DateTime => " Write an ISO 8601 date, such as \"2030-12-31T23:59:00Z\".",
            TypeCode.Boolean => " Write true or false, without quotes.",
            TypeCode.String => " Write a string in double quotes.",
            >= TypeCode.SByte and <= TypeCode.UInt64 => $" Write a whole number that fits {type.Name}, without quotes or a decimal point.",
            >= TypeCode.Single and <= TypeCode.Decimal => " Write a number without quotes.",
            _ => "",
        };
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
            [(byte)'`', ..] => " Remove the backticks.",
            var rest when rest.StartsWith("NaN"u8) || rest.StartsWith("Infinity"u8) => " JSON has only finite numbers.",
            [0xC2, 0xA0, ..] or [0xE2, 0x80, 0x8B, ..] or [0xEF, 0xBB, 0xBF, ..] or [< 0x20, ..] => " Remove or escape the invisible character.",
            _ => "",
        };
    }

    private static JsonException CreateLockKeyError(string key, Type type) => new(
        $"The key '{key}' cannot be read as {type.Name}, because it ends with the ID of its lease, like the keys of a lock, semaphore or election "
        + $"named '{key[..Math.Max(0, key.LastIndexOf('/'))]}'. Give locks names under a prefix of their own, such as locks/.");
}
