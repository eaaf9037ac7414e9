using System.Collections;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace RaftKv.Objects;

/// <summary>Finds the member at which serialization has failed. System.Text.Json does not report it for most exceptions.</summary>
internal static class JsonFailureLocator
{
    private const int DepthMax = 32;

    /// <summary>Describes the failure with the member's path and the fix.</summary>
    public static string Explain(object value, JsonTypeInfo typeInfo, Exception failure) =>
        FindFailure(value, typeInfo, typeInfo.Type.Name, 0) ?? $"{typeInfo.Type.Name} cannot be written: {failure.Message}";

    private static string? FindFailure(object? value, JsonTypeInfo typeInfo, string path, int depth)
    {
        if (value is null || CatchException(() => JsonSerializer.Serialize(Stream.Null, value, typeInfo)) is not { } failure)
            return null;
        if (depth == DepthMax)
            return $"{path} is nested too deeply, or is part of a cycle. Refer to an object by its id.";
        if (typeInfo.Type.Name == "ImmutableArray`1" && CatchException(() => ((IEnumerable)value).GetEnumerator()) is not null)
            return $"{path} is a default ImmutableArray, which JSON cannot write. Initialize it with [].";
        if (typeInfo.PolymorphismOptions is not null && typeInfo.Options.TryGetTypeInfo(value.GetType(), out JsonTypeInfo? derivedTypeInfo))
            typeInfo = derivedTypeInfo;
        foreach (JsonPropertyInfo property in typeInfo.Properties.Where(static property => property.Get is not null))
        {
            (string memberPath, object? memberValue) = ($"{path}.{JsonMembers.ClrMemberNameOf(property)}", null);
            if (CatchException(() => memberValue = property.Get!(value)) is { } getterException)
                return $"The getter of {memberPath} throws {getterException.GetType().Name}. Mark a computed property [JsonIgnore], "
                    + "or make it a method.";
            if (property.CustomConverter is null && FindFailureInMember(memberValue, property.PropertyType, memberPath) is { } failureDescription)
                return failureDescription;
        }
        IEnumerable items = typeInfo.ElementType is null ? Array.Empty<object>() : (value as IDictionary)?.Values ?? value as IEnumerable ?? "";
        return items.Cast<object?>().Select(item => FindFailureInMember(item, typeInfo.ElementType!, path + "[]")).FirstOrDefault(
            static failureDescription => failureDescription is not null)
            ?? $"{path} cannot be written: {failure.Message}";

        string? FindFailureInMember(object? memberValue, Type type, string memberPath) =>
            typeInfo.Options.TryGetTypeInfo(Nullable.GetUnderlyingType(type) ?? type, out JsonTypeInfo? memberTypeInfo)
                ? FindFailure(memberValue, memberTypeInfo, memberPath, depth + 1)
                : null;
    }

    private static Exception? CatchException(Action action)
    {
        try
        {
            action();
            return null;
        }
        catch (Exception exception) when (exception is not OutOfMemoryException)
        {
            return exception;
        }
    }
}
