using System.ComponentModel;
using System.Reflection;
using System.Runtime.CompilerServices;
using Microsoft.Extensions.Configuration;

namespace RaftKv.Tidy;

/// <summary>A type or member is either public and in the API reference, or internal (docs/internals/architecture.md).</summary>
public sealed class PublicSurfaceTests
{
    [Fact]
    public void Only_members_for_the_configuration_binder_and_for_overload_resolution_are_hidden()
    {
        const BindingFlags declared =
            BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.Static | BindingFlags.Instance | BindingFlags.DeclaredOnly;
        Type[] types = [.. Repository.ExportedTypes()];

        Assert.NotEmpty(types);
        Offenders.None(
            from member in types.SelectMany(type => type.GetMembers(declared).Append(type))
            where member.GetCustomAttribute<EditorBrowsableAttribute>()?.State == EditorBrowsableState.Never
            where !member.IsDefined(typeof(ConfigurationKeyNameAttribute)) && !member.IsDefined(typeof(OverloadResolutionPriorityAttribute))
            select $"{member.DeclaringType} {member}: make it internal, or show it");
    }
}
