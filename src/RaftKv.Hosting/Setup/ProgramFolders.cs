using System.Reflection;

namespace RaftKv.Hosting.Setup;

/// <summary>The folders in which the running program is at home: those of its binaries, its project and its source file.</summary>
internal static class ProgramFolders
{
    /// <summary>Returns the folders that can be found from the program's location.</summary>
    public static IEnumerable<string> Find() => new[]
    {
        AppContext.BaseDirectory,
        FindProjectFolder(),
        // The SDK sets this for "dotnet run app.cs".
        AppContext.GetData("EntryPointFileDirectoryPath") as string,
    }.OfType<string>().Where(static folder => folder.Length > 0);

    /// <summary>Whether a folder is one of them. With the SDK's artifacts layout, the binaries are outside the project's folder.</summary>
    public static bool Contains(string folder) => Find().Any(own => AreSame(own, folder)) || ProjectNamesIn(folder).Any(static name =>
        name == Assembly.GetEntryAssembly()?.GetName().Name
        || AppContext.BaseDirectory.Contains(Path.Join("bin", name, $"{Path.DirectorySeparatorChar}"), StringComparison.Ordinal));

    public static bool AreSame(string folder, string otherFolder) => Path.GetRelativePath(folder, otherFolder) == ".";

    private static string? FindProjectFolder()
    {
        string? folder = AppContext.BaseDirectory;
        while (folder is not null && !ProjectNamesIn(folder).Any())
            folder = Path.GetDirectoryName(folder);
        return folder;
    }

    // The default options skip a folder that cannot be read.
    private static IEnumerable<string> ProjectNamesIn(string folder) => Directory.Exists(folder)
        ? Directory.EnumerateFiles(folder, "*.??proj", new EnumerationOptions()).Select(static path => Path.GetFileNameWithoutExtension(path))
        : [];
}
