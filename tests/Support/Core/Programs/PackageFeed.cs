using System.Diagnostics;

namespace RaftKv.Tests.Support;

/// <summary>What was built for these tests, as packages in a feed of their own. Others come from where the machine has them.</summary>
internal static class PackageFeed
{
    /// <summary>The address that packages are made for.</summary>
    public const string Address = "https://example.org/raftkv";

    // Several test projects compile this file, and each packs what it references.
    private static readonly string[] Packages =
    [
        .. ((string[])["RaftKv.Raft", "RaftKv.Storage", "RaftKv.Node", "RaftKv", "RaftKv.Hosting", "RaftKv.FusionCache", "RaftKv.Orleans"])
            .Where(package => File.Exists(Path.Combine(AppContext.BaseDirectory, $"{package}.dll"))),
    ];

    // Packed once for all tests of a run, unless eng/verify-release supplies the packages of a release.
    private static readonly Lazy<Task<string>> Feed =
        new(() => Environment.GetEnvironmentVariable("RAFTKV_PACKAGES") is { } release ? Task.FromResult(release) : PackAllAsync());

    /// <summary>The folder of the repository.</summary>
    public static string Root { get; } = FindRoot();

    /// <summary>The folder into which the build has restored its packages.</summary>
    public static string MachineCache { get; } = Environment.GetEnvironmentVariable("NUGET_PACKAGES")
        ?? Path.Combine(Environment.GetFolderPath(Environment.SpecialFolder.UserProfile), ".nuget", "packages");

    /// <summary>The file of a package.</summary>
    public static async Task<string> FileAsync(string package) => Path.Combine(await Feed.Value, $"{package}.{await VersionAsync()}.nupkg");

    /// <summary>The version of all packages.</summary>
    public static async Task<string> VersionAsync() =>
        Path.GetFileNameWithoutExtension(Assert.Single(Directory.GetFiles(await Feed.Value, "RaftKv.Raft.*.nupkg")))["RaftKv.Raft.".Length..];

    /// <summary>Puts into a folder what makes <c>dotnet</c> find the packages in all folders below it.</summary>
    public static async Task FillAsync(string folder)
    {
        string feed = await Feed.Value;
        await File.WriteAllTextAsync(Path.Combine(folder, "nuget.config"), $"""
            <configuration>
              <config><add key="globalPackagesFolder" value="{Path.Combine(folder, "packages")}" /></config>
              <fallbackPackageFolders><add key="machine" value="{MachineCache}" /></fallbackPackageFolders>
              <packageSources><add key="built" value="{feed}" /></packageSources>
            </configuration>
            """);
    }

    /// <summary>Runs a program to its end, which must be a good one; returns what it printed.</summary>
    public static async Task<string> RunAsync(string program, string[] arguments, string folder)
    {
        ProcessStartInfo start = new(program, arguments)
        {
            WorkingDirectory = folder, RedirectStandardOutput = true, RedirectStandardError = true, RedirectStandardInput = true,
        };
        start.Environment["DOTNET_CLI_TELEMETRY_OPTOUT"] = start.Environment["DOTNET_NOLOGO"] = start.Environment["MSBUILDDISABLENODEREUSE"] = "1";
        start.Environment.Remove("NUGET_PACKAGES");
        using Process process = Process.Start(start)!;
        process.StandardInput.Close();
        Task<string> errors = process.StandardError.ReadToEndAsync();
        string printed = await process.StandardOutput.ReadToEndAsync();
        await process.WaitForExitAsync();
        Assert.True(process.ExitCode == 0, $"{program} {string.Join(' ', arguments)} ended with {process.ExitCode}:\n{printed}\n{await errors}");
        return printed;
    }

    private static async Task<string> PackAllAsync()
    {
        string feed = Path.Combine(AppContext.BaseDirectory, "feed");
        if (Directory.Exists(feed))
            Directory.Delete(feed, recursive: true);
        Directory.CreateDirectory(feed);
        // One command packs all projects, because starting MSBuild takes longer than packing one.
        string solution = Path.Combine(feed, "Packages.slnx");
        IEnumerable<string> projects =
            Packages.Select(package => Path.GetRelativePath(feed, Path.Combine(Root, "src", package, $"{package}.csproj")));
        await File.WriteAllLinesAsync(solution, ["<Solution>", .. projects.Select(static path => $"<Project Path=\"{path}\" />"), "</Solution>"]);
        string configuration = AppContext.BaseDirectory.Contains("Release", StringComparison.Ordinal) ? "Release" : "Debug";
        await RunAsync("dotnet",
            [
                "pack", solution, "-m:1", "--no-build", "--configuration", configuration, "--output", feed, "--verbosity", "quiet",
                $"-p:RepositoryUrl={Address}.git", $"-p:NuspecOutputPath={Path.Combine(feed, "specs")}",
            ],
            Root);
        return feed;
    }

    private static string FindRoot()
    {
        DirectoryInfo? folder = new(AppContext.BaseDirectory);
        while (folder is not null && !File.Exists(Path.Combine(folder.FullName, "RaftKv.sln")))
            folder = folder.Parent;
        return folder?.FullName ?? throw new IOException("The repository was not found.");
    }
}
