using System.Xml.Linq;

namespace RaftKv.Tidy;

/// <summary>Test projects share code through the projects in tests/Support (tests/README.md).</summary>
public sealed class TestProjectTests
{
    private const string MutatedCopy = "The mutants run these simulations in a copy of the source, which builds no other test project.";
    private const string OldReleases = "These programs also run with earlier releases, but the support projects reference today's libraries.";

    /// <summary>The files that a project may compile from another folder of tests, by the start of their paths.</summary>
    private static readonly (string Project, string Path, string Reason)[] AllowedLinks =
    [
        ("RaftKv.Mutants.Tests", "RaftKv.Raft.Tests/", MutatedCopy),
        ("RaftKv.Mutants.Tests", "RaftKv.Etcd.Tests/Simulation/", MutatedCopy),
        ("RaftKv.Mutants.Tests", "RaftKv.Tests/Damage/", MutatedCopy),
        ("RaftKv.Mutants.Tests", "RaftKv.Tests/Coordination/BulkReleaseStory.cs", MutatedCopy),
        ("RaftKv.Mutants.Tests", "Support/Stores/PassThrough.cs", MutatedCopy),
        ("RaftKv.Mutants.Tests", "RaftKv.Tests/Objects/Upgrades/", MutatedCopy),
        ("RaftKv.Mutants.Tests", "RaftKv.Tests/Admission/", MutatedCopy),
        ("RaftKv.Mutants.Tests", "RaftKv.Tests/Support/Rounds.cs", MutatedCopy),
        ("RaftKv.Mutants.Tests", "RaftKv.Node.Tests/Runtime/AdmissionQueueTests.cs", MutatedCopy),
        ("RaftKv.Mutants.Tests", "RaftKv.Node.Tests/Support/BottleneckModel.cs", MutatedCopy),
        ("Behavior", "Released/Writer/", OldReleases),
        ("RaftKv.Released.Tests", "Released/Writer/", "The tests read a release's data with the types that wrote it."),
        ("RaftKv.Cli.Tests", "RaftKv.Etcd.Tests/Lives/", "A support project would pass dotnet-etcd on to all its users."),
        ("RaftKv.Client.Tests", "RaftKv.SqliteLog.Tests/Support/SqliteCluster.cs", "A support project would pass SQLite on to all its users."),
        ("RaftKv.Site.Tests", "RaftKv.Console.Tests/Browser.cs", "A support project would pass Playwright on to all its users."),
    ];

    [Fact]
    public void A_project_compiles_files_of_another_test_project_only_for_a_listed_reason()
    {
        string[] projects = [.. Repository.Files("tests/", ".csproj")];
        (string Project, string Path)[] links =
        [
            .. from project in projects
               from path in IncludedPaths(project, "Compile")
               where projects.Any(owner => owner != project && path.StartsWith(FolderOf(owner), StringComparison.Ordinal))
               select (Path.GetFileNameWithoutExtension(project), path["tests/".Length..]),
        ];

        Offenders.None(links.Where(link => !AllowedLinks.Any(allowed => Covers(allowed, link)))
            .Select(static link => $"{link.Project} links {link.Path}. Move that file to tests/Support, and reference its project."));
        Offenders.None(AllowedLinks.Where(allowed => !links.Any(link => Covers(allowed, link)))
            .Select(static allowed => $"This exception is no longer needed: {allowed}"));

        static bool Covers((string Project, string Path, string Reason) allowed, (string Project, string Path) link) =>
            link.Project == allowed.Project && link.Path.StartsWith(allowed.Path, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("tests/RaftKv.Raft.Tests/", "RaftKv.Raft RaftLoop")]
    [InlineData("tests/RaftKv.Storage.Tests/", "RaftKv.Raft RaftKv.Storage RaftKv.Testing RaftKv.Testing.Stories")]
    [InlineData("tests/Support/Core/", "RaftKv.Raft RaftKv.Storage")]
    public void The_tests_of_Raft_and_Storage_reference_neither_the_node_nor_the_store(string folder, string references) => Assert.Equal(
        references.Split(' '),
        IncludedPaths(Repository.Files(folder, ".csproj").Single(), "ProjectReference").Select(Path.GetFileNameWithoutExtension));

    [Theory]
    [InlineData("tests/")]
    [InlineData("samples/")]
    public void The_index_of_a_folder_links_to_each_of_its_subfolders(string folder)
    {
        string index = Repository.Read(folder + "README.md");

        Offenders.None(Repository.Files(folder, ".cs", ".md").Select(static file => file.Split('/')).Where(static parts => parts.Length > 2)
            .Select(static parts => parts[1]).Where(name => !index.Contains($"[{name}](", StringComparison.Ordinal)));
    }

    [Fact]
    public void The_index_of_eng_links_to_each_of_its_files_and_folders()
    {
        string index = Repository.Read("eng/README.md");

        Offenders.None(Repository.Files("eng/").Select(static file => file.Split('/')[1]).Distinct()
            .Where(name => name != "README.md" && !index.Contains($"[{name}](", StringComparison.Ordinal)));
    }

    private static string FolderOf(string file) => file[..(file.LastIndexOf('/') + 1)];

    private static IEnumerable<string> IncludedPaths(string project, string item) =>
        from include in XDocument.Parse(Repository.Read(project)).Descendants(item).Attributes("Include")
        from path in include.Value.Replace("$(RepositoryRoot)", Repository.Root + "/", StringComparison.Ordinal).Replace('\\', '/').Split(';')
        select Path.GetRelativePath(Repository.Root, Path.Combine(Repository.Root, FolderOf(project), path.Trim())).Replace('\\', '/');
}
