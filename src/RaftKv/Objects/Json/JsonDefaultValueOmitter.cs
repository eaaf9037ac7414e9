using System.Collections;
using System.Collections.Concurrent;
using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace RaftKv.Objects;

/// <summary>
/// Finds the initial value of each property, and omits empty values that deserialization would restore anyway. A property that was added but never
/// set then stays out of the stored JSON. Builds without the property can still read the JSON.
/// </summary>
internal sealed class JsonDefaultValueOmitter
{
    private readonly ConcurrentDictionary<JsonPropertyInfo, PropertyDefaults> _defaultsByProperty = new();

    /// <summary>
    /// Disables omission. This is needed if an object is populated in place, because it then starts with values that its owner chose.
    /// </summary>
    public bool IsDisabled { get; set; }

    /// <summary>The defaults of a property; null if they are unknown.</summary>
    public PropertyDefaults? FindDefaults(JsonPropertyInfo property) => _defaultsByProperty.GetValueOrDefault(property);

    /// <summary>A modifier for the type resolver.</summary>
    public void ModifyTypeInfo(JsonTypeInfo typeInfo)
    {
        if (typeInfo.Kind != JsonTypeInfoKind.Object || typeInfo.Type.IsAbstract)
            return;
        object? instance = InvokeOrNull(() => CreateInstance(typeInfo));
        foreach (JsonPropertyInfo property in typeInfo.Properties)
        {
            if (property is not { Get: not null, IsExtensionData: false }
                || InvokeOrNull(() => ComputePropertyDefaults(property, typeInfo, instance)) is not { } defaults)
                continue;
            _defaultsByProperty[property] = defaults;
            if (defaults.IsOmitted)
                property.ShouldSerialize = (_, value) => IsDisabled || !EqualsEmptyInitialValue(value, defaults.InitialValue);
            else if (defaults.WasOmittedByOptions && !Equals(defaults.InitialValue, ValueOrDefault(null, property.PropertyType)))
                property.ShouldSerialize = static (_, _) => true;
        }
    }

    /// <summary>Runs application code with placeholder arguments. Returns null if the code throws.</summary>
    public static T? InvokeOrNull<T>(Func<T?> applicationCode)
        where T : class
    {
        try
        {
            return applicationCode();
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            return null;
        }
    }

    public static bool IsInitOnly(JsonPropertyInfo property) => property.AttributeProvider is PropertyInfo { SetMethod: { } setter }
        && setter.ReturnParameter.GetRequiredCustomModifiers().Any(static modifier => modifier.Name == nameof(IsExternalInit));

    private static PropertyDefaults? ComputePropertyDefaults(JsonPropertyInfo property, JsonTypeInfo declaringTypeInfo, object? instance)
    {
        JsonParameterInfo? parameter = property.AssociatedParameter;
        bool isConstructorArgument = parameter is { IsMemberInitializer: false };
        if (!isConstructorArgument && instance is null)
            return null;
        object? initialValue = isConstructorArgument ? ValueOrDefault(parameter!.DefaultValue, property.PropertyType) : property.Get!(instance!);
        bool hasAutoPropertySetter = declaringTypeInfo.CreateObject is not null && property.Set is not null
            && (property.AttributeProvider as PropertyInfo)?.SetMethod?.IsDefined(typeof(CompilerGeneratedAttribute)) == true;
        // A missing argument, as of an init-only property in a context that .NET 10 generated, is the type's default: null for a nullable number.
        bool isTypeDefault = IsDefault(initialValue) && Equals(initialValue, ValueOrDefault(null, property.PropertyType));
        bool isRestoredWhenMissing = parameter is not null
            ? isTypeDefault
            : hasAutoPropertySetter && (IsDefault(initialValue) || IsEmptyCollection(initialValue));
        JsonIgnoreCondition ignoreCondition =
            (property.AttributeProvider as MemberInfo)?.GetCustomAttribute<JsonIgnoreAttribute>()?.Condition
                ?? declaringTypeInfo.Options.DefaultIgnoreCondition;
        return new PropertyDefaults(
            initialValue,
            IsOmitted: isRestoredWhenMissing && property is { IsRequired: false, CustomConverter: null }
                && ignoreCondition != JsonIgnoreCondition.WhenWriting,
            IsResetWhenMissing: parameter is { IsMemberInitializer: true } && !property.IsRequired
                && !Equals(initialValue, ValueOrDefault(null, property.PropertyType)),
            WasOmittedByOptions: ignoreCondition == JsonIgnoreCondition.WhenWritingDefault
                || (ignoreCondition == JsonIgnoreCondition.WhenWritingNull && ValueOrDefault(null, property.PropertyType) is null));
    }

    private static object? CreateInstance(JsonTypeInfo typeInfo) => typeInfo.CreateObject?.Invoke()
        ?? (typeInfo.ConstructorAttributeProvider is ConstructorInfo constructor
        ? constructor.Invoke([.. constructor.GetParameters().Select(
            static parameter => ValueOrDefault(parameter.ParameterType == typeof(string) ? "" : null, parameter.ParameterType))])
        : ValueOrDefault(null, typeInfo.Type));

    [UnconditionalSuppressMessage("Trimming", "IL2067", Justification = "No constructor runs, and the generated context keeps the value type.")]
    private static object? ValueOrDefault(object? value, Type type) => value is not null
        ? (Nullable.GetUnderlyingType(type) ?? type) is { IsEnum: true } enumType ? Enum.ToObject(enumType, value) : value
        : type.IsValueType && Nullable.GetUnderlyingType(type) is null ? RuntimeHelpers.GetUninitializedObject(type) : null;

    private static bool IsDefault(object? value) => value switch
    {
        null or false or 0 or 0L or 0U or 0UL or (short)0 or (byte)0 => true,
        decimal number => number is { Scale: 0 } and 0,
        double number => BitConverter.DoubleToInt64Bits(number) == 0,
        Enum enumValue => enumValue.Equals(Enum.ToObject(enumValue.GetType(), 0)),
        _ => false,
    };

    private static bool IsEmptyCollection(object? value) => value is IEnumerable items
        && (items is Array || items.GetType().Namespace == "System.Collections.Generic") && !items.GetEnumerator().MoveNext();

    private static bool EqualsEmptyInitialValue(object? value, object? initialValue) =>
        value?.GetType() == initialValue?.GetType() && (initialValue is IEnumerable ? IsEmptyCollection(value) : IsDefault(value));

    /// <param name="InitialValue">The value in a new instance.</param>
    /// <param name="IsOmitted">Whether that value is left out of the JSON.</param>
    /// <param name="IsResetWhenMissing">Whether the generated deserializer replaces that value with the type's default when it is missing.</param>
    /// <param name="WasOmittedByOptions">Whether the application's options leave out the type's default.</param>
    internal sealed record PropertyDefaults(object? InitialValue, bool IsOmitted, bool IsResetWhenMissing, bool WasOmittedByOptions);
}
