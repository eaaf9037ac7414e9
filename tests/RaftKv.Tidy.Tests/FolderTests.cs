using System.Reflection;
using Microsoft.CodeAnalysis.CSharp.Syntax;

namespace RaftKv.Tidy;

/// <summary>
/// Folders of a project depend on each other in one direction, as projects do. In a folder that has others each file counts for itself, for both
/// what all of them use and what puts them together stand there.
/// </summary>
public sealed class FolderTests
{
    [Long]
    [Fact]
    public void Folders_of_a_project_have_no_dependency_cycles()
    {
        List<string> circles = [];
        int looked = 0;
        foreach (string project in Repository.LibraryFiles(".csproj"))
        {
            List<(string, string)> uses = Uses(project);
            looked += uses.Count;
            circles.AddRange(Circles(uses).Select(circle => $"{project}: {circle}"));
        }

        Assert.NotEqual(0, looked);
        Offenders.None(circles);
    }

    // Which files of a project use which, as paths within it without their ending.
    private static List<(string User, string Used)> Uses(string project)
    {
        Dictionary<string, string> locations = [];
        string folder = FolderOf(project) + "/";
        foreach (string file in Repository.Files(folder, ".cs"))
        {
            string location = file[folder.Length..^".cs".Length];
            foreach (BaseNamespaceDeclarationSyntax space in Repository.Parse(file).GetRoot()
                .DescendantNodes(outer => outer is not BaseTypeDeclarationSyntax).OfType<BaseNamespaceDeclarationSyntax>())
            {
                foreach (BaseTypeDeclarationSyntax type in space.Members.OfType<BaseTypeDeclarationSyntax>())
                    locations[$"{space.Name}.{type.Identifier.Text}"] = location;
            }
        }

        List<(string, string)> uses = [];
        foreach (Type type in Assembly.Load(Path.GetFileNameWithoutExtension(project)).GetTypes())
        {
            if (!locations.TryGetValue(OutermostName(type), out string? user))
                continue;
            foreach (Type used in TypeUses.Of(type).Where(used => used.Assembly == type.Assembly))
            {
                if (locations.TryGetValue(OutermostName(used), out string? location) && location != user)
                    uses.Add((user, location));
            }
        }

        return uses;
    }

    private static string OutermostName(Type type)
    {
        while (type.DeclaringType is { } outer)
            type = outer;
        return type.FullName!.Split('`')[0];
    }

    // Looks at each folder that has others, the project's own among them.
    private static IEnumerable<string> Circles(List<(string User, string Used)> uses)
    {
        string[] folders = [.. uses.SelectMany(use => new[] { use.User, use.Used }).Select(FolderOf).Distinct()];
        foreach (string under in folders.Select(FolderOf).Distinct().Select(parent => parent == "" ? "" : parent + "/"))
        {
            ILookup<string, (string To, string User, string Used)> between = uses
                .Where(use => use.User.StartsWith(under, StringComparison.Ordinal) && use.Used.StartsWith(under, StringComparison.Ordinal))
                .ToLookup(use => Child(under, use.User), use => (Child(under, use.Used), use.User, use.Used));
            IEnumerable<string> children = folders.Where(folder => folder != "" && folder.StartsWith(under, StringComparison.Ordinal))
                .Select(folder => Child(under, folder)).Distinct();
            foreach (string folder in children)
            {
                foreach ((string to, string user, string used) in between[folder].Where(use => use.To != folder).DistinctBy(use => use.To))
                {
                    if (Reached(to, from => between[from].Select(use => use.To)).Contains(folder))
                        yield return $"{folder} -> {to}, as {user} uses {used}, and back";
                }
            }
        }
    }

    private static string FolderOf(string path) => path[..Math.Max(0, path.LastIndexOf('/'))];

    private static string Child(string under, string path) => under + path[under.Length..].Split('/')[0];

    private static HashSet<string> Reached(string from, Func<string, IEnumerable<string>> next)
    {
        HashSet<string> reached = [];
        Stack<string> open = new([from]);
        while (open.TryPop(out string? at))
        {
            foreach (string to in next(at).Where(to => to != at && reached.Add(to)))
                open.Push(to);
        }

        return reached;
    }
}
