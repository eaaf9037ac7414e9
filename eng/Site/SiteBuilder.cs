using System.ComponentModel;
using System.Diagnostics;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Microsoft.AspNetCore.Builder;

namespace RaftKv.Site;

/// <summary>Collects DocFX's input in artifacts/site/source, and builds artifacts/site/html from it.</summary>
internal sealed partial class SiteBuilder(string repository)
{
    private readonly string _work = Path.Combine(repository, "artifacts", "site");

    private string Source => Path.Combine(_work, "source");

    private string Html => Path.Combine(_work, "html");

    private string Search => Path.Combine(_work, "search");

    public static string FindRepository()
    {
        for (DirectoryInfo? folder = new(AppContext.BaseDirectory); folder is not null; folder = folder.Parent)
        {
            if (File.Exists(Path.Combine(folder.FullName, "RaftKv.sln")))
                return folder.FullName;
        }

        throw new SiteException($"There is no RaftKv.sln above {AppContext.BaseDirectory}.");
    }

    public void Build()
    {
        Dotnet("tool", "restore");
        if (Directory.Exists(_work))
            Directory.Delete(_work, recursive: true);
        CopyFolder(Path.Combine(repository, "eng", "Site", "DocFx"), Source);
        File.Copy(Path.Combine(repository, "eng", "icon.png"), Path.Combine(Source, "icon.png"));
        InstallSearchLibraries();
        string configuration = Path.Combine(Source, "docfx.json");
        AddAssemblies(configuration);
        Dotnet("docfx", "metadata", configuration, "--warningsAsErrors", "--logLevel", "warning");

        AddPages();
        Dotnet("docfx", "build", configuration, "--warningsAsErrors", "--logLevel", "warning");
        AddSearch();
        // No page needs it, and it would publish the paths of this build.
        File.Delete(Path.Combine(Html, "manifest.json"));

        if (LinkChecker.FindBrokenLinks(Html) is [_, ..] broken)
            throw new SiteException($"The site has broken links:\n{string.Join('\n', broken)}");
        Console.WriteLine($"The site is in {Html}.");
    }

    public void Serve() => Dotnet("docfx", "serve", Html, "--hostname", "localhost", "--port", "8080");

    // The repository's README is the home page, and the README of docs/ is the manual's index.
    private void AddPages()
    {
        string manual = Path.Combine(Source, "docs"), home = Path.Combine(Source, "index.md");
        CopyFolder(Path.Combine(repository, "docs"), manual);
        File.Move(Path.Combine(manual, "README.md"), Path.Combine(manual, "index.md"));
        File.Copy(Path.Combine(repository, "README.md"), home);
        PageRewriter rewriter = new(FindAddress(), ApiTypes.Read(Path.Combine(Source, "api")));
        foreach (string page in Directory.GetFiles(manual, "*.md", SearchOption.AllDirectories).Append(home))
            File.WriteAllText(page, rewriter.Rewrite(Path.GetRelativePath(Source, page).Replace('\\', '/'), File.ReadAllText(page)));
        Navigation.Write(manual);
    }

    // npm checks the libraries against the hashes in package-lock.json. On Windows it is a batch file, which only the shell finds.
    private void InstallSearchLibraries()
    {
        CopyFolder(Path.Combine(repository, "eng", "Site", "Search"), Search);
        string[] arguments = ["ci", "--prefix", Search, "--ignore-scripts", "--prefer-offline", "--no-audit", "--no-fund", "--loglevel", "error"];
        if (OperatingSystem.IsWindows())
            Run("cmd", ["/c", "npm", .. arguments]);
        else
            Run("npm", arguments);
    }

    // The site serves the libraries itself, with their licenses. docfx.json enables the search for each file instead of globally, so that DocFX
    // shows the search box but spends no time on an index of its own.
    private void AddSearch()
    {
        string[] files =
        [
            "minisearch/dist/es/index.js", "minisearch/dist/es/SearchableMap.js", "minisearch/LICENSE.txt", "stemmer/index.js", "stemmer/license",
        ];
        foreach (string file in files)
        {
            string library = Directory.CreateDirectory(Path.Combine(Html, "public", file.Split('/')[0])).FullName;
            File.Copy(Path.Combine(Search, "node_modules", file), Path.Combine(library, Path.GetFileName(file)));
        }

        Run("node", [Path.Combine(Search, "write-index.js"), Html]);
    }

    // Assemblies are read in seconds, while DocFX would compile the projects again. Their folders differ between machines.
    private void AddAssemblies(string configuration)
    {
        string libraries = Directory.CreateDirectory(Path.Combine(_work, "libraries")).FullName;
        foreach (string name in Directory.GetDirectories(Path.Combine(repository, "src")).Select(static folder => Path.GetFileName(folder)))
        {
            string built = Path.Combine(AppContext.BaseDirectory, name);
            if (!File.Exists(built + ".dll"))
                continue;
            File.Copy(built + ".dll", Path.Combine(libraries, name + ".dll"));
            InheritedComments.CopyNarrowed(built + ".xml", Path.Combine(libraries, name + ".xml"));
        }

        JsonObject dependencies = Assemblies(AppContext.BaseDirectory);
        dependencies["exclude"] = new JsonArray("RaftKv*");
        JsonNode settings = JsonNode.Parse(File.ReadAllText(configuration))!;
        JsonNode metadata = settings["metadata"]![0]!;
        metadata["src"] = new JsonArray(Assemblies(libraries));
        metadata["references"] = new JsonArray(Assemblies(libraries), dependencies, Framework(typeof(object)), Framework(typeof(WebApplication)));
        File.WriteAllText(configuration, settings.ToJsonString());

        static JsonObject Framework(Type type) => Assemblies(Path.GetDirectoryName(type.Assembly.Location)!);

        static JsonObject Assemblies(string folder) => new() { ["src"] = folder, ["files"] = new JsonArray("*.dll") };
    }

    // The address under which the repository's files are shown, or null. As for the packages, RepositoryUrl overrides the checkout's remote.
    private string? FindAddress()
    {
        string remote = Environment.GetEnvironmentVariable("RepositoryUrl") is { Length: > 0 } given ? given : Git("remote", "get-url", "origin");
        if (WebRemote().Match(remote) is not { Success: true } match)
            return null;
        string commit = Git("rev-parse", "HEAD") is { Length: > 0 } head ? head : "HEAD";
        return $"https://{match.Groups["host"]}/{match.Groups["path"]}/blob/{commit}/";
    }

    // Returns nothing if there is no git, no checkout or no remote.
    private string Git(params string[] arguments)
    {
        try
        {
            ProcessStartInfo start = new("git", ["-C", repository, .. arguments]) { RedirectStandardOutput = true, RedirectStandardError = true };
            using Process git = Process.Start(start)!;
            string output = git.StandardOutput.ReadToEnd();
            git.WaitForExit();
            return git.ExitCode == 0 ? output.Trim() : "";
        }
        catch (Win32Exception)
        {
            return "";
        }
    }

    private void Dotnet(params string[] arguments) => Run("dotnet", arguments);

    private void Run(string program, string[] arguments)
    {
        try
        {
            using Process process = Process.Start(new ProcessStartInfo(program, arguments) { WorkingDirectory = repository })!;
            process.WaitForExit();
            if (process.ExitCode != 0)
                throw new SiteException($"'{program} {string.Join(' ', arguments)}' failed with exit code {process.ExitCode}.");
        }
        catch (Win32Exception error)
        {
            throw new SiteException($"'{program}' could not be started. The site needs the .NET SDK, and Node.js 26 with npm. {error.Message}");
        }
    }

    private static void CopyFolder(string from, string to)
    {
        foreach (string file in Directory.EnumerateFiles(from, "*", SearchOption.AllDirectories))
        {
            string copy = Path.Combine(to, Path.GetRelativePath(from, file));
            Directory.CreateDirectory(Path.GetDirectoryName(copy)!);
            File.Copy(file, copy);
        }
    }

    // A user name or token in the remote is dropped, so that it is never published.
    [GeneratedRegex(@"^(?:https?://(?:[^/]*@)?(?<host>[^/]+)/|ssh://(?:[^/]*@)?(?<host>[^/:]+)(?::\d+)?/|\w+@(?<host>[^/:]+):)"
        + @"(?<path>.+?)(?:\.git)?/?$")]
    private static partial Regex WebRemote();
}
