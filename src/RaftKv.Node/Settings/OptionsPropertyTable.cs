using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using Microsoft.Extensions.Configuration;

namespace RaftKv;

/// <summary>One option of an options class.</summary>
/// <param name="Property">Its public property, whose name is also its configuration key.</param>
/// <param name="Attribute">Its range and its flag.</param>
internal sealed record SettingDescriptor(PropertyInfo Property, SettingAttribute Attribute)
{
    public string Name => Property.Name;

    public Type Type => Nullable.GetUnderlyingType(Property.PropertyType) ?? Property.PropertyType;
}

/// <summary>
/// The options of an options class, taken from its properties. Configuration binding, range checks, the server's flags and the copy to the layer
/// below all follow this table, so none of them lists the options again.
/// </summary>
internal static class OptionsPropertyTable<[DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicProperties)] T>
    where T : class
{
    public static IReadOnlyList<SettingDescriptor> Descriptors { get; } =
    [
        .. typeof(T).GetProperties().Where(static property => property.CanWrite && property.PropertyType != typeof(IConfigurationSection))
            .Select(static property => new SettingDescriptor(property, property.GetCustomAttribute<SettingAttribute>() ?? new())),
    ];

    /// <summary>Returns one message for each option that is out of its range.</summary>
    public static IEnumerable<string> FindErrors(T options, string namePrefix = "") =>
        Descriptors.Select(
            descriptor => descriptor.Attribute.FindError(namePrefix + descriptor.Name, descriptor.Property.GetValue(options))).OfType<string>();

    /// <summary>Pairs each option with the lower layer's option of the same name and type. OptionsCopyTests lists those that have none.</summary>
    public static IEnumerable<(SettingDescriptor Source, SettingDescriptor Target)> MatchOptionsOf<
        [DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicProperties)] TLower>()
        where TLower : class => Descriptors.Join(
            OptionsPropertyTable<TLower>.Descriptors, static descriptor => (descriptor.Name, descriptor.Type),
            static descriptor => (descriptor.Name, descriptor.Type), ValueTuple.Create);

    /// <summary>Copies each option to the lower layer's matching option, unless the caller has converted it.</summary>
    public static TLower CopyMatchingOptionsTo<[DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicProperties)] TLower>(
        T options, TLower target, params string[] excludedNames)
        where TLower : class
    {
        foreach ((SettingDescriptor sourceSetting, SettingDescriptor targetSetting) in MatchOptionsOf<TLower>())
        {
            if (!excludedNames.Contains(sourceSetting.Name))
                targetSetting.Property.SetValue(target, sourceSetting.Property.GetValue(options));
        }
        return target;
    }
}
