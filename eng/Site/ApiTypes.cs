using System.Text.Json;

namespace RaftKv.Site;

/// <summary>Finds the types that a page of the manual can name without ambiguity.</summary>
internal static class ApiTypes
{
    /// <summary>Returns the DocFX ID of each such type, by its name.</summary>
    public static Dictionary<string, string> Read(string apiFolder)
    {
        // The manifest maps the ID of each namespace, type and member to its file. A type's file is named after its ID.
        Dictionary<string, string> files = JsonSerializer.Deserialize<Dictionary<string, string>>(
            File.ReadAllText(Path.Combine(apiFolder, ".manifest")))!;
        HashSet<string> containers = [.. files.Keys.Where(HasOwnFile).Select(static id => id[..Math.Max(0, id.LastIndexOf('.'))])];
        // A name such as ClusterId is also a setting, and a single word such as Ready is too often something else.
        return files.Keys.GroupBy(static id => id[(id.LastIndexOf('.') + 1)..])
            .Where(ids => ids.Key.Count(char.IsUpper) > 1 && ids.Count() == 1 && HasOwnFile(ids.First()) && !containers.Contains(ids.First()))
            .ToDictionary(static ids => ids.Key, static ids => ids.First());

        bool HasOwnFile(string id) => files[id] == id + ".yml";
    }
}
