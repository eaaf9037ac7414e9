namespace RaftKv.Load.Clusters;

/// <summary>A program that serves the etcd API and takes etcd's flags.</summary>
/// <param name="Name">What the figures call it.</param>
/// <param name="Command">What starts it, before its flags.</param>
internal sealed record ServerProgram(string Name, string[] Command)
{
    public const string RaftKvName = "raftkv";
    public const string EtcdName = "etcd";

    /// <summary>Whether it is machine code: a program that the runtime compiles has its assembly beside it.</summary>
    public bool IsNative => Command[0] != "dotnet" && !File.Exists(Path.Combine(Path.GetDirectoryName(Command[0]) ?? "", "RaftKv.Cli.dll"));

    /// <summary>raftkv at a path, or that of this build.</summary>
    public static ServerProgram RaftKv(string? path)
    {
        path = Path.GetFullPath(path ?? Path.Combine(AppContext.BaseDirectory, "RaftKv.Cli.dll"));
        return new ServerProgram(RaftKvName, path.EndsWith(".dll", StringComparison.Ordinal) ? ["dotnet", path, "serve"] : [path, "serve"]);
    }

    /// <summary>etcd at a path, or the one on the PATH; null if none is there.</summary>
    public static ServerProgram? Etcd(string? path) => (path ?? Find(EtcdName)) is { } found ? new ServerProgram(EtcdName, [found]) : null;

    /// <summary>Its name and version, as etcd tells them.</summary>
    public string Version() => $"{Name} {ChildProcess.Output(Command[0], "--version").Split('\n')[0].Split(' ')[^1]}";

    /// <summary>Where a program is on the PATH, or null.</summary>
    public static string? Find(string name) => (Environment.GetEnvironmentVariable("PATH") ?? "").Split(Path.PathSeparator)
        .Select(folder => Path.Combine(folder, name)).FirstOrDefault(File.Exists);
}
