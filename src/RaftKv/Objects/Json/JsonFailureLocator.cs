using System.Collections;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace RaftKv.Objects;

/// <summary>Finds the member at which serialization has failed. System.Text.Json does not report it for most exceptions.</summary>
internal static class JsonFailureLocator
{
    private const int DepthMax = 32;

    /// <summary>Describes the failure with the member's path and the fix.</summary>
    public static string Explain(object value, JsonTypeInfo info, Exception failure) =>
        FindFailure(value, info, info.Type.Name, 0) ?? $"{info.Type.Name} cannot be written: {failure.Message}";

    private static string? FindFailure(object? value, JsonTypeInfo info, string path, int depth)
    {
        if (value is null || CatchException(() => JsonSerializer.Serialize(Stream.Null, value, info)) is not { } failure)
            return null;
        if (depth == DepthMax)
            return $"{path} is nested too deeply, or is part of a cycle. Refer to an object by its id.";
        if (info.Type.Name == "ImmutableArray`1" && CatchException(() => ((IEnumerable)value).GetEnumerator()) is not null)
            return $"{path} is a default ImmutableArray, which JSON cannot write. Initialize it with [].";
        if (info.PolymorphismOptions is not null && info.Options.TryGetTypeInfo(value.GetType(), out JsonTypeInfo? derivedTypeInfo))
            info = derivedTypeInfo;
        foreach (JsonPropertyInfo property in info.Properties.Where(static property => property.Get is not null))
        {
            (string memberPath, object? memberValue) = ($"{path}.{TypeLayout.NameOf(property)}", null);
            if (CatchException(() => memberValue = property.Get!(value)) is { } getterException)
                return $"The getter of {memberPath} throws {getterException.GetType().Name}. Mark a computed property [JsonIgnore], "
                    + "or make it a method.";
            if (property.CustomConverter is null && FindFailureInMember(memberValue, property.PropertyType, memberPath) is { } failureDescription)
                return failureDescription;
        }
        IEnumerable items = info.ElementType is null ? Array.Empty<object>() : (value as IDictionary)?.Values ?? value as IEnumerable ?? "";
        return items.Cast<object?>().Select(item => FindFailureInMember(item, info.ElementType!, path + "[]")).FirstOrDefault(
            static failureDescription => failureDescription is not null)
            ?? $"{path} cannot be written: {failure.Message}";

        string? FindFailureInMember(object? memberValue, Type type, string memberPath) =>
            info.Options.TryGetTypeInfo(Nullable.GetUnderlyingType(type) ?? type, out JsonTypeInfo? memberInfo)
                ? FindFailure(memberValue, memberInfo, memberPath, depth + 1)
                : null;
    }

    private static Exception? CatchException(Action action)
    {
        try
        {
            action();
            return null;
        }
        catch (Exception getterException) when (getterException is not OutOfMemoryException)
        {
            return getterException;
        }
    }
}
