using System.Reflection;

namespace RaftKv.Load;

/// <summary>Finds the libraries in a release's built clone, which may target another version of .NET than this build.</summary>
internal static class ReleaseClone
{
    /// <summary>Returns the folder of a project and the libraries below it, in the configuration of this program.</summary>
    public static string LibrariesOf(string clone, string project)
    {
        string configuration = typeof(ReleaseClone).Assembly.GetCustomAttribute<AssemblyConfigurationAttribute>()!.Configuration;
        string output = Path.Combine(clone, "src", project, "bin", configuration);
        return (Directory.Exists(output) ? Directory.GetDirectories(output) : []).Order(StringComparer.Ordinal)
            .LastOrDefault(folder => File.Exists(Path.Combine(folder, $"{project}.dll")))
            ?? throw new FileNotFoundException($"{output} has no {project}.dll. Build that project in the release's clone.");
    }
}
