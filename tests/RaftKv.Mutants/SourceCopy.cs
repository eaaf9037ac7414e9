namespace RaftKv.Mutants;

/// <summary>The copy under artifacts in which the mutants are built.</summary>
internal static class SourceCopy
{
    private static readonly string[] Projects =
    [
        "src/Shared", "src/RaftKv.Raft", "src/RaftKv.Storage", "src/RaftKv.Node", "src/RaftKv", "src/RaftKv.Testing",
        "src/RaftKv.Client", "src/RaftKv.Etcd", "src/RaftKv.EtcdFiles", "src/RaftKv.Hosting",
        "tests/RaftKv.Etcd.Tests/Simulation", "tests/RaftKv.Simulator", "tests/RaftKv.Tests/Damage", "tests/Support/Core",
        "tests/RaftKv.Raft.Tests", "tests/RaftKv.Mutants", "tests/RaftKv.Mutants.Tests", "tests/RaftKv.Tests/Objects/Upgrades",
        "tests/RaftKv.Tests/Admission", "tests/RaftKv.Testing.Stories",
    ];

    private static readonly string[] SingleFiles =
    [
        "Directory.Build.props", "src/Directory.Build.props", "tests/Directory.Build.props", "tests/LongAttribute.cs", "tests/Seeds.cs",
        "tests/SlowAttribute.cs",
        "tests/Support/Directory.Build.props", "samples/Cluster/Processes/FreePorts.cs", "tests/RaftKv.Tests/Support/Rounds.cs",
        "tests/RaftKv.Node.Tests/Runtime/AdmissionQueueTests.cs", "tests/RaftKv.Node.Tests/Support/BottleneckModel.cs",
        "tests/RaftKv.Tests/Coordination/BulkReleaseStory.cs", "tests/Support/Stores/PassThrough.cs",
    ];

    public static string Folder { get; } = Path.Combine(Catalog.Root, "artifacts", "mutants");

    /// <summary>The files below a folder, without what builds leave there.</summary>
    public static IEnumerable<string> Files(string folder) => Directory.GetFiles(folder).Concat(
        Directory.GetDirectories(folder).Where(inner => Path.GetFileName(inner) is not ("bin" or "obj")).SelectMany(Files));

    /// <summary>Brings the copy up to date. Files that are the same stay untouched, so that only what changed is compiled.</summary>
    public static void Update(MutatedSource source)
    {
        Dictionary<string, string> origins = Projects.SelectMany(project => Files(Under(Catalog.Root, project)))
            .Concat(SingleFiles.Select(file => Under(Catalog.Root, file)))
            .ToDictionary(path => Under(Folder, Path.GetRelativePath(Catalog.Root, path)));
        origins[Under(Folder, "src/Directory.Build.targets")] = Under(Catalog.Root, "tests/RaftKv.Mutants/Copy.targets");
        Directory.CreateDirectory(Folder);
        foreach (string gone in Files(Folder).Where(path => !origins.ContainsKey(path)))
            File.Delete(gone);
        foreach ((string copy, string origin) in origins)
        {
            string text = source.Read(origin);
            Directory.CreateDirectory(Path.GetDirectoryName(copy)!);
            if (!File.Exists(copy) || File.ReadAllText(copy) != text)
                File.WriteAllText(copy, text);
        }
    }

    private static string Under(string root, string path) => Path.GetFullPath(path, root);
}
