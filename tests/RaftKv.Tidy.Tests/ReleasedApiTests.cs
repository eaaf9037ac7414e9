using System.IO.Compression;
using System.Reflection;
using System.Runtime.CompilerServices;

namespace RaftKv.Tidy;

/// <summary>
/// Programs written for a release keep compiling and running (tests/Released/README.md). The analyzers hold the code to PublicAPI.Shipped.txt;
/// this holds that file to what was released, and looks for the breaks that no list of members shows.
/// </summary>
public sealed class ReleasedApiTests
{
    private const BindingFlags Declared =
        BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.Instance | BindingFlags.Static | BindingFlags.DeclaredOnly;

    public static TheoryData<string, string> Released()
    {
        TheoryData<string, string> all = [];
        foreach (string archive in Repository.Files("tests/Released/", "/api.zip"))
        {
            using ZipArchive files = ZipFile.OpenRead(Path.Combine(Repository.Root, archive));
            foreach (ZipArchiveEntry file in files.Entries)
                all.Add(archive, Path.GetFileNameWithoutExtension(file.Name));
        }

        return all;
    }

    [Theory]
    [MemberData(nameof(Released))]
    public void Every_line_of_a_released_API_is_still_shipped(string archive, string project)
    {
        HashSet<string> shipped = [.. Lines(Repository.Read($"src/{project}/PublicAPI.Shipped.txt"))];
        Offenders.None(ReadReleased(archive, project).Where(line => !shipped.Contains(line)));
    }

    [Fact]
    public void No_public_API_is_declared_removed() =>
        Offenders.None(Repository.Files("src/", "PublicAPI.Shipped.txt", "PublicAPI.Unshipped.txt")
            .SelectMany(file => Lines(Repository.Read(file))
                .Where(line => line.StartsWith("*REMOVED*", StringComparison.Ordinal)).Select(line => $"{file}: {line}")));

    [Theory]
    [MemberData(nameof(Released))]
    public void Released_interfaces_and_base_classes_gain_no_abstract_members(string archive, string project)
    {
        string[] released = ReadReleased(archive, project);
        List<string> wrong = [];
        foreach (Type type in ReleasedTypes(project, released).Where(CanBeImplemented))
        {
            // Counted by name: an abstract overload beside a released one is as much of a break as a new name.
            foreach (IGrouping<string, MethodInfo> methods in type.GetMethods(Declared)
                .Where(method => method.IsAbstract && !method.IsPrivate && !method.IsAssembly && !method.IsFamilyAndAssembly).GroupBy(ApiName))
            {
                if (released.Count(line => Declares(line, $"{ApiName(type)}.{methods.Key}")) < methods.Count())
                    wrong.Add($"{ApiName(type)}.{methods.Key} needs a body: whoever implements the released type has none");
            }
        }

        Offenders.None(wrong);
    }

    [Theory]
    [MemberData(nameof(Released))]
    public void Released_types_gain_no_required_properties(string archive, string project)
    {
        string[] released = ReadReleased(archive, project);
        Offenders.None(ReleasedTypes(project, released).SelectMany(type => type.GetProperties(Declared)
            .Where(property => property.IsDefined(typeof(RequiredMemberAttribute))
                && !released.Any(line => Declares(line, $"{ApiName(type)}.{property.Name}.get")))
            .Select(property => $"{ApiName(type)}.{property.Name} must not be required")));
    }

    private static bool CanBeImplemented(Type type) => type.IsInterface || (type.IsAbstract
        && type.GetConstructors(Declared).Any(constructor => constructor.IsPublic || constructor.IsFamily || constructor.IsFamilyOrAssembly));

    private static Type[] ReleasedTypes(string project, string[] released)
    {
        HashSet<string> names = [.. released];
        Type[] types = [.. Assembly.Load(project).GetExportedTypes().Where(type => names.Contains(ApiName(type)))];
        Assert.NotEmpty(types);
        return types;
    }

    private static bool Declares(string line, string member)
    {
        int at = line.IndexOf(member, StringComparison.Ordinal);
        return at >= 0 && (at == 0 || line[at - 1] == ' ') && !char.IsLetterOrDigit(line.ElementAtOrDefault(at + member.Length))
            && !line[..at].Contains('(', StringComparison.Ordinal);
    }

    /// <summary>A type as the files write it: <c>RaftKv.Outer.Inner&lt;T&gt;</c>.</summary>
    private static string ApiName(Type type)
    {
        string name = type.Name.Split('`')[0];
        int inherited = type.DeclaringType?.GetGenericArguments().Length ?? 0;
        string[] own = [.. type.GetGenericArguments().Skip(inherited).Select(argument => argument.Name)];
        return (type.DeclaringType is { } outer ? ApiName(outer) : type.Namespace) + "." + name
            + (own.Length == 0 ? "" : $"<{string.Join(", ", own)}>");
    }

    private static string ApiName(MethodInfo method) => method.IsSpecialName
        ? method.Name.Split('_', 2) switch
        {
            ["get", string name] => $"{name}.get",
            ["set", string name] when method.ReturnParameter.GetRequiredCustomModifiers().Length > 0 => $"{name}.init",
            ["set", string name] => $"{name}.set",
            [_, string name] => name,
            _ => method.Name,
        }
        : method.Name;

    private static string[] ReadReleased(string archive, string project)
    {
        using ZipArchive files = ZipFile.OpenRead(Path.Combine(Repository.Root, archive));
        using StreamReader text = new(files.GetEntry($"{project}.txt")!.Open());
        return Lines(text.ReadToEnd());
    }

    private static string[] Lines(string text) =>
        text.Split('\n', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries);
}
