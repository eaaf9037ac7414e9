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
        Find(value, info, info.Type.Name, 0) ?? $"{info.Type.Name} cannot be written: {failure.Message}";

    private static string? Find(object? value, JsonTypeInfo info, string path, int depth)
    {
        if (value is null || CatchException(() => JsonSerializer.Serialize(Stream.Null, value, info)) is not { } failure)
            return null;
        if (depth == DepthMax)
            return $"{path} is nested too deeply, or is part of a cycle. Refer to an object by its id.";
        if (info.Type.Name == "ImmutableArray`1" && CatchException(() => ((IEnumerable)value).GetEnumerator()) is not null)
            return $"{path} is a default ImmutableArray, which JSON cannot write. Initialize it with [].";
        if (info.PolymorphismOptions is not null && info.Options.TryGetTypeInfo(value.GetType(), out JsonTypeInfo? derived))
            info = derived;
        foreach (JsonPropertyInfo property in info.Properties.Where(static property => property.Get is not null))
        {
            (string memberPath, object? memberValue) = ($"{path}.{TypeLayout.NameOf(property)}", null);
            if (CatchException(() => memberValue = property.Get!(value)) is { } thrown)
                return $"The getter of {memberPath} throws {thrown.GetType().Name}. Mark a computed property [JsonIgnore], or make it a method.";
            if (property.CustomConverter is null && FindIn(memberValue, property.PropertyType, memberPath) is { } found)
                return found;
        }
        IEnumerable items = info.ElementType is null ? Array.Empty<object>() : (value as IDictionary)?.Values ?? value as IEnumerable ?? "";
        return items.Cast<object?>().Select(item => FindIn(item, info.ElementType!, path + "[]")).FirstOrDefault(static found => found is not null)
            ?? $"{path} cannot be written: {failure.Message}";

        string? FindIn(object? memberValue, Type type, string memberPath) =>
            info.Options.TryGetTypeInfo(Nullable.GetUnderlyingType(type) ?? type, out JsonTypeInfo? memberInfo)
                ? Find(memberValue, memberInfo, memberPath, depth + 1)
                : null;
    }

    private static Exception? CatchException(Action action)
    {
        try
        {
            action();
            return null;
        }
        catch (Exception thrown) when (thrown is not OutOfMemoryException)
        {
            return thrown;
        }
    }
}
