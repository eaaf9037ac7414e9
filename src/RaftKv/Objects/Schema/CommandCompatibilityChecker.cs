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
        string commandName = Encoding.UTF8.GetString(command.Span[..spaceIndex]);
        if (peerSchema.Commands.Members?.GetValueOrDefault(commandName) is not { } peerCommandShape)
            return $"the command {commandName}";
        using JsonDocument json = JsonDocument.Parse(command[spaceIndex..], new JsonDocumentOptions { MaxDepth = int.MaxValue });
        return FindUnreadableInValue(
            json.RootElement, localSchema.Commands.Members![commandName], peerCommandShape,
            storedSchema?.Commands.Members?.GetValueOrDefault(commandName), commandName);
    }

    private static string? FindUnreadableInValue(JsonElement value, JsonShape localShape, JsonShape peerShape, JsonShape? storedShape, string path)
    {
        if (value.ValueKind == JsonValueKind.Null)
            return peerShape.RejectsNull ? $"null in {path}" : null;
        (localShape, peerShape, storedShape) = (localShape.Target, peerShape.Target, storedShape?.Target);
        if (localShape.Names is not null && peerShape.Names is not null)
            return PeerKnowsEnumValue(value.GetRawText(), localShape.Names, peerShape.Names) ? null : $"this enum value in {path}";
        if (!HasCompatibleType(value, localShape, peerShape))
            return $"the type of {path}";
        if (value.ValueKind == JsonValueKind.Object && localShape.Members is not null)
            return FindUnreadableInObject(value, localShape, peerShape, storedShape, path);
        if (localShape.Items is null || peerShape.Items is null)
            return null;
        if (value.ValueKind == JsonValueKind.Object && localShape.Keys?.Names is { } localEnumKeys && peerShape.Keys?.Names is { } peerEnumKeys
            && value.EnumerateObject().Any(entry => localEnumKeys.ContainsKey(entry.Name) && !peerEnumKeys.ContainsKey(entry.Name)))
        {
            return $"an enum value among the keys of {path}";
        }
        IEnumerable<JsonElement> items = value.ValueKind switch
        {
            JsonValueKind.Array => value.EnumerateArray(),
            JsonValueKind.Object when localShape.Keys is not null => value.EnumerateObject().Select(static entry => entry.Value),
            _ => [],
        };
        return items.Select(item => FindUnreadableInValue(item, localShape.Items, peerShape.Items, storedShape?.Items, path + "[]")).FirstOrDefault(
            static unreadablePart => unreadablePart is not null);
    }

    private static string? FindUnreadableInObject(JsonElement value, JsonShape localShape, JsonShape peerShape, JsonShape? storedShape, string path)
    {
        if (localShape.Discriminator is not null && value.TryGetProperty(localShape.Discriminator, out JsonElement discriminatorValue)
            && localShape.Derived?.GetValueOrDefault(discriminatorValue.ToString()) is { } derivedShape)
        {
            if (peerShape.Derived?.GetValueOrDefault(discriminatorValue.ToString()) is not { } peerChildShape)
                return $"the derived type {discriminatorValue} in {path}";
            (localShape, peerShape, storedShape) =
                (derivedShape.Target, peerChildShape.Target, storedShape?.Derived?.GetValueOrDefault(discriminatorValue.ToString())?.Target);
        }
        foreach (JsonProperty property in value.EnumerateObject())
        {
            if (localShape.Members?.GetValueOrDefault(property.Name) is not { } member)
                continue;
            JsonShape? storedMemberShape = storedShape?.Members?.GetValueOrDefault(property.Name);
            string? unreadablePart = peerShape.Members?.GetValueOrDefault(property.Name) is { } peerChildShape
                ? FindUnreadableInValue(property.Value, member, peerChildShape, storedMemberShape, $"{path}.{property.Name}")
                : peerShape.IsOpen || JsonSchemaAdapter.IsIgnorable(property.Value, storedMemberShape) ? null : $"{path}.{property.Name}";
            if (unreadablePart is not null)
                return unreadablePart;
        }
        return peerShape.Members?.Where(member => member.Value.IsRequired && localShape.Members?.ContainsKey(member.Key) != true)
            .Select(member => $"{path} without its required {member.Key}").FirstOrDefault();
    }

    private static bool PeerKnowsEnumValue(string json, Dictionary<string, string> localEnumValues, Dictionary<string, string> peerEnumValues)
    {
        string? name = localEnumValues.FirstOrDefault(member => member.Value == json).Key;
        // A combination of flags has no name, so compare its bits. A converter that writes names can also read numbers.
        return name is null
            ? !long.TryParse(json, out long flags) || (flags & FlagMask(localEnumValues) & ~FlagMask(peerEnumValues)) == 0
            : peerEnumValues.ContainsValue(json) || (json[0] != '"' && peerEnumValues.ContainsKey(name));

        static long FlagMask(Dictionary<string, string> names) =>
            names.Values.Aggregate(0L, static (mask, text) => long.TryParse(text, out long bits) ? mask | bits : mask);
    }

    private static bool HasCompatibleType(JsonElement value, JsonShape localShape, JsonShape peerShape)
    {
        if (localShape.Type == peerShape.Type)
        {
            return (localShape.Members is null, localShape.Items is null, localShape.Keys is null) == (peerShape.Members is null,
                peerShape.Items is null,
                peerShape.Keys is null);
        }
        if (value.ValueKind != JsonValueKind.Number)
            return peerShape.Type == nameof(String) && value.ValueKind == JsonValueKind.String;
        return peerShape.Type switch
        {
            nameof(Byte) => value.TryGetByte(out _),
            nameof(Int16) => value.TryGetInt16(out _),
            nameof(Int32) => value.TryGetInt32(out _),
            nameof(UInt32) => value.TryGetUInt32(out _),
            nameof(Int64) => value.TryGetInt64(out _),
            nameof(UInt64) => value.TryGetUInt64(out _),
            nameof(Decimal) => value.TryGetDecimal(out _),
            nameof(Double) => value.TryGetInt32(out _) || localShape.Type == nameof(Single),
            _ => false,
        };
    }
}
