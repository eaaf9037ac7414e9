using System.Xml.Linq;

namespace RaftKv.Tidy;

/// <summary>Who may know whom (docs/internals/architecture.md).</summary>
public sealed class ArrowTests
{
    private static readonly Dictionary<string, string[]> Allowed = new()
    {
        ["RaftKv.Raft"] = [],
        ["RaftKv.Storage"] = [],
        ["RaftKv.Node"] = ["RaftKv.Raft", "RaftKv.Storage"],
        ["RaftKv"] = ["RaftKv.Node"],
        ["RaftKv.Testing"] = ["RaftKv.Raft", "RaftKv.Storage", "RaftKv.Node", "RaftKv", "RaftKv.Client"],
        ["RaftKv.Hosting"] = ["RaftKv"],
        ["RaftKv.FusionCache"] = ["RaftKv.Hosting"],
        ["RaftKv.Orleans"] = ["RaftKv.Hosting"],
        ["RaftKv.EtcdFiles"] = ["RaftKv.Node"],
        ["RaftKv.Etcd"] = ["RaftKv.Hosting", "RaftKv.Client", "RaftKv.EtcdFiles"],
        ["RaftKv.Client"] = ["RaftKv"],
        ["RaftKv.Console"] = ["RaftKv.Hosting"],
        ["RaftKv.OpenTelemetry"] = [],
        ["RaftKv.Backups.S3"] = ["RaftKv"],
        ["RaftKv.Backups.AzureBlobs"] = ["RaftKv"],
        ["RaftKv.Cli"] = ["RaftKv.Console", "RaftKv.Etcd", "RaftKv.Backups.S3", "RaftKv.Backups.AzureBlobs"],
    };

    /// <summary>Projects that an application composes a server or a client of; they may use more than abstractions.</summary>
    private static readonly string[] Hosts =
        ["RaftKv.Hosting", "RaftKv.Client", "RaftKv.Etcd", "RaftKv.Cli", "RaftKv.OpenTelemetry", "RaftKv.FusionCache", "RaftKv.Orleans"];

    [Fact]
    public void Project_references_follow_the_allowed_dependency_graph()
    {
        List<string> wrong = [];
        foreach (string project in Repository.Files("src/", ".csproj"))
        {
            string name = Path.GetFileNameWithoutExtension(project);
            Assert.True(Allowed.ContainsKey(name), $"{project} is not drawn in the house; add it to docs/internals/architecture.md and here.");
            foreach (string reference in Items(project, "ProjectReference").Select(Path.GetFileNameWithoutExtension).OfType<string>())
            {
                if (!Allowed[name].Contains(reference))
                    wrong.Add($"{name} -> {reference}");
            }
        }

        Offenders.None(wrong);
    }

    [Fact]
    public void Libraries_depend_only_on_the_shared_framework_abstractions_and_one_codec()
    {
        List<string> wrong = [];
        foreach (string project in Repository.Files("src/", ".csproj").Where(file => !Hosts.Contains(Path.GetFileNameWithoutExtension(file))))
        {
            // A backup target exists to carry its service's SDK.
            if (project.StartsWith("src/RaftKv.Backups.", StringComparison.Ordinal))
                continue;
            wrong.AddRange(Items(project, "PackageReference")
                .Where(package => package is not ("System.IO.Pipelines" or "K4os.Compression.LZ4") && !IsAbstraction(package))
                .Select(package => $"{project}: {package}"));
        }

        Offenders.None(wrong);
    }

    [Fact]
    public void Only_Raft_and_Storage_compile_shared_source_files()
    {
        string[] shared = [.. Repository.Files("src/Shared/").Select(file => "../" + file["src/".Length..]).Order(StringComparer.Ordinal)];
        foreach (string project in Repository.Files("src/", ".csproj"))
        {
            bool isLeaf = Path.GetFileNameWithoutExtension(project) is "RaftKv.Raft" or "RaftKv.Storage";
            Assert.Equal(isLeaf ? shared : [], Items(project, "Compile").Order(StringComparer.Ordinal));
        }
    }

    [Fact]
    public void Internals_are_visible_only_to_dependent_projects_and_their_tests()
    {
        List<string> wrong = [];
        foreach (string project in Repository.Files("src/", ".csproj"))
        {
            string name = Path.GetFileNameWithoutExtension(project);
            IEnumerable<string> users = Allowed.Keys.Where(user => Reaches(user, name));
            string[] friends = [.. users, .. users.Append(name).SelectMany(TestsOf)];
            wrong.AddRange(Items(project, "InternalsVisibleTo").Except(friends).Select(friend => $"{project} -> {friend}"));
        }

        Offenders.None(wrong);
        Offenders.None(Repository.Files("src/", ".cs")
            .Where(file => Repository.Read(file).Contains("assembly: InternalsVisibleTo", StringComparison.Ordinal)));
    }

    [Fact]
    public void Every_project_is_in_the_solution()
    {
        string solution = Repository.Read("RaftKv.sln").Replace('\\', '/');
        // The tests of the mutants pass only in the copy that has them. The Aspire sample and the site need large downloads.
        Offenders.None(Repository.Files("", ".csproj").Except(Repository.Files("tests/RaftKv.Mutants.Tests/"))
            .Except(Repository.Files("samples/Aspire/"))
            .Except(Repository.Files("eng/Site/")).Except(Repository.Files("tests/RaftKv.Site.Tests/"))
            .Where(project => !solution.Contains(project, StringComparison.Ordinal)));
    }

    private static string[] TestsOf(string project) => project switch
    {
        // The program's flags are enumerated beside the settings of applications.
        // The tests of the etcd API and of the client run its server in their own process.
        // The benchmarks measure single layers, and Writer stores the test data of a release.
        "RaftKv.Cli" =>
        [
            "RaftKv.Hosting.Tests", "RaftKv.Etcd.Tests", "RaftKv.Client.Tests", "RaftKv.Released.Tests", "RaftKv.Tests.Support.Servers",
            "RaftKv.Cli.Tests", "RaftKv.Load", "Writer",
        ],
        // The tests of every layer use the simulated disk, network or members.
        "RaftKv.Testing" =>
        [
            "RaftKv.Storage.Tests", "RaftKv.Node.Tests", "RaftKv.Tests", "RaftKv.Client.Tests", "RaftKv.Hosting.Tests", "RaftKv.Etcd.Tests",
            "RaftKv.Network.Tests", "RaftKv.CustomStateMachine.Tests", "RaftKv.Testing.Tests", "RaftKv.Simulator", "RaftKv.Tests.Support.Stores",
            "RaftKv.Testing.Stories",
        ],
        // The contenders for a lock compare their times on the node's clock.
        "RaftKv.Node" => ["RaftKv.Node.Tests", "RaftKv.LockRounds"],
        // The operations on jobs are also tested against replicas of the last release.
        "RaftKv.Hosting" => ["RaftKv.Hosting.Tests", "RaftKv.Simulator", "RaftKv.Released.Tests"],
        // The backup targets are tested against emulators in network namespaces.
        "RaftKv.Backups.S3" => ["RaftKv.Network.Tests"],
        _ => [$"{project}.Tests"],
    };

    private static bool Reaches(string from, string to) => Allowed.GetValueOrDefault(from, []).Any(next => next == to || Reaches(next, to));

    private static bool IsAbstraction(string package) =>
        package.StartsWith("Microsoft.Extensions.", StringComparison.Ordinal)
        && package.EndsWith(".Abstractions", StringComparison.Ordinal);

    private static IEnumerable<string> Items(string project, string item) =>
        XDocument.Parse(Repository.Read(project)).Descendants(item).Select(element => element.Attribute("Include")!.Value);
}
