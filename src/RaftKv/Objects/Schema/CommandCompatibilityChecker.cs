using System.Text;
using System.Text.Json;

namespace RaftKv.Objects;

/// <summary>Decides from two schemas whether another build can read a command of this build.</summary>
internal static class CommandCompatibilityChecker
{
    /// <summary>Describes the part of a command that the other build cannot read; null if it can read all of it.</summary>
    /// <param name="command">The command's name, a space and its JSON.</param>
    /// <param name="localSchema">The sender's schema.</param>
    /// <param name="peerSchema">The reader's schema.</param>
    /// <param name="storedSchema">The object's stored schema, which tells the reader what it may ignore.</param>
    public static string? FindUnreadablePart(
        ReadOnlyMemory<byte> command, ObjectSchema localSchema, ObjectSchema peerSchema, ObjectSchema? storedSchema)
    {
        int spaceIndex = command.Span.IndexOf((byte)' ');
        string name = Encoding.UTF8.GetString(command.Span[..spaceIndex]);
        if (peerSchema.Commands.Members?.GetValueOrDefault(name) is not { } otherShape)
            return $"the command {name}";
        using JsonDocument json = JsonDocument.Parse(command[spaceIndex..], new JsonDocumentOptions { MaxDepth = int.MaxValue });
        return FindUnreadableInValue(
            json.RootElement, localSchema.Commands.Members![name], otherShape, storedSchema?.Commands.Members?.GetValueOrDefault(name), name);
    }

    private static string? FindUnreadableInValue(JsonElement value, JsonShape local, JsonShape other, JsonShape? stored, string path)
    {
        if (value.ValueKind == JsonValueKind.Null)
            return other.RejectsNull ? $"null in {path}" : null;
        (local, other, stored) = (local.Target, other.Target, stored?.Target);
        if (local.Names is not null && other.Names is not null)
            return KnowsEnumValue(value.GetRawText(), local.Names, other.Names) ? null : $"this enum value in {path}";
        if (!HasSameType(value, local, other))
            return $"the type of {path}";
        if (value.ValueKind == JsonValueKind.Object && local.Members is not null)
            return FindUnreadableInObject(value, local, other, stored, path);
        if (local.Items is null || other.Items is null)
            return null;
        if (value.ValueKind == JsonValueKind.Object && local.Keys?.Names is { } localKeys && other.Keys?.Names is { } otherKeys
            && value.EnumerateObject().Any(entry => localKeys.ContainsKey(entry.Name) && !otherKeys.ContainsKey(entry.Name)))
        {
            return $"an enum value among the keys of {path}";
        }
        IEnumerable<JsonElement> items = value.ValueKind switch
        {
            JsonValueKind.Array => value.EnumerateArray(),
            JsonValueKind.Object when local.Keys is not null => value.EnumerateObject().Select(static entry => entry.Value),
            _ => [],
        };
        return items.Select(item => FindUnreadableInValue(item, local.Items, other.Items, stored?.Items, path + "[]")).FirstOrDefault(
            static unreadablePart => unreadablePart is not null);
    }

    private static string? FindUnreadableInObject(JsonElement value, JsonShape local, JsonShape other, JsonShape? stored, string path)
    {
        if (local.Discriminator is not null && value.TryGetProperty(local.Discriminator, out JsonElement discriminatorValue)
            && local.Derived?.GetValueOrDefault(discriminatorValue.ToString()) is { } derivedShape)
        {
            if (other.Derived?.GetValueOrDefault(discriminatorValue.ToString()) is not { } otherShape)
                return $"the derived type {discriminatorValue} in {path}";
            (local, other, stored) =
                (derivedShape.Target, otherShape.Target, stored?.Derived?.GetValueOrDefault(discriminatorValue.ToString())?.Target);
        }
        foreach (JsonProperty property in value.EnumerateObject())
        {
            if (local.Members?.GetValueOrDefault(property.Name) is not { } member)
                continue;
            JsonShape? storedShape = stored?.Members?.GetValueOrDefault(property.Name);
            string? unreadablePart = other.Members?.GetValueOrDefault(property.Name) is { } otherShape
                ? FindUnreadableInValue(property.Value, member, otherShape, storedShape, $"{path}.{property.Name}")
                : other.IsOpen || JsonSchemaAdapter.IsIgnorable(property.Value, storedShape) ? null : $"{path}.{property.Name}";
            if (unreadablePart is not null)
                return unreadablePart;
        }
        return other.Members?.Where(member => member.Value.IsRequired && local.Members?.ContainsKey(member.Key) != true)
            .Select(member => $"{path} without its required {member.Key}").FirstOrDefault();
    }

    private static bool KnowsEnumValue(string json, Dictionary<string, string> localEnumValues, Dictionary<string, string> peerEnumValues)
    {
        string? name = localEnumValues.FirstOrDefault(member => member.Value == json).Key;
        // A combination of flags has no name, so compare its bits. A converter that writes names can also read numbers.
        return name is null
            ? !long.TryParse(json, out long flags) || (flags & FlagMask(localEnumValues) & ~FlagMask(peerEnumValues)) == 0
            : peerEnumValues.ContainsValue(json) || (json[0] != '"' && peerEnumValues.ContainsKey(name));

        static long FlagMask(Dictionary<string, string> names) =>
            names.Values.Aggregate(0L, static (mask, text) => long.TryParse(text, out long bits) ? mask | bits : mask);
    }

    private static bool HasSameType(JsonElement value, JsonShape local, JsonShape other)
    {
        if (local.Type == other.Type)
        {
            return (local.Members is null, local.Items is null, local.Keys is null) == (other.Members is null, other.Items is null,
                other.Keys is null);
        }
        if (value.ValueKind != JsonValueKind.Number)
            return other.Type == nameof(String) && value.ValueKind == JsonValueKind.String;
        return other.Type switch
        {
            nameof(Byte) => value.TryGetByte(out _),
            nameof(Int16) => value.TryGetInt16(out _),
            nameof(Int32) => value.TryGetInt32(out _),
            nameof(UInt32) => value.TryGetUInt32(out _),
            nameof(Int64) => value.TryGetInt64(out _),
            nameof(UInt64) => value.TryGetUInt64(out _),
            nameof(Decimal) => value.TryGetDecimal(out _),
            nameof(Double) => value.TryGetInt32(out _) || local.Type == nameof(Single),
            _ => false,
        };
    }
}
