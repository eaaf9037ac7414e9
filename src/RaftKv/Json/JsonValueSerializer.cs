using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace RaftKv;

/// <summary>Serializes the values of all typed writes.</summary>
internal static class JsonValueSerializer
{
    private static readonly ConditionalWeakTable<JsonTypeInfo, StrongBox<bool>> MayReadIncompletely = [];

    /// <exception cref="ArgumentException">The value would not be read back whole. The message names the member and the fix.</exception>
    public static byte[] Serialize<T>(T value, JsonTypeInfo<T> type)
    {
        byte[] json = JsonSerializer.SerializeToUtf8Bytes(value, type);
        return JsonLossCheck.Find(value, type, () => JsonValueDeserializer.Deserialize(json, type, out _)) is { } loss
            ? throw new ArgumentException($"The value was refused, because it would not be read back as it is: {loss}", loss.Cause)
            : json;
    }

    /// <summary>Serializes a value that replaces one that was read, and keeps the members of that one which the type does not know.</summary>
    /// <param name="previous">The pair that was read, or null.</param>
    /// <param name="mayHaveUnknownMembers">False if deserializing that pair with this contract has met none.</param>
    /// <param name="value">The new value.</param>
    /// <param name="type">Its contract.</param>
    /// <exception cref="ArgumentException">The value would not be read back whole.</exception>
    /// <exception cref="JsonException">A part of the previous value would be lost. The message includes the key.</exception>
    public static byte[] SerializeUpdate<T>(KeyValue? previous, bool mayHaveUnknownMembers, T value, JsonTypeInfo<T> type)
    {
        byte[] json = Serialize(value, type);
        if (previous is null || !(mayHaveUnknownMembers || MayReadIncompletely.GetValue(type, MaySkipUnnoticed).Value))
            return json;
        try
        {
            byte[] merged = UnknownMemberMerger.Merge(JsonValueDeserializer.SkipByteOrderMark(previous.Value), json, value, type);
            return merged != json
                && JsonLossCheck.Find(value, type, () => JsonValueDeserializer.Deserialize(merged, type, out _), isMerged: true) is { } loss
                ? throw new JsonException($"with the stored members that this build does not know, {loss} To discard them, use a plain put.")
                : merged;
        }
        catch (JsonException error)
        {
            throw new JsonException($"The value of the key '{previous.KeyText}' was not changed: {error.Message}");
        }
    }

    // Reading does not notice that it skips a member which is only written, or a discriminator beside a classifier.
    private static StrongBox<bool> MaySkipUnnoticed(JsonTypeInfo type) => new(JsonMembers.ReachableTypes([JsonMembers.WithoutNullable(type)])
        .Any(static part => part.Info is { Kind: JsonTypeInfoKind.Object } info
            && (info.TypeClassifier is not null || JsonTypeState.Of(info).WrittenOnly.Length > 0)));
}
