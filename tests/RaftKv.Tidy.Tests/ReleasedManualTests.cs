using System.Diagnostics;
using System.IO.Compression;
using System.Text.RegularExpressions;
using RaftKv.Tests.Network;

namespace RaftKv.Tidy;

/// <summary>What the last release's manual shows still compiles and works, unless the changelog names the break (tests/Released/README.md).</summary>
public sealed partial class ReleasedManualTests
{
    private static readonly Dictionary<string, string> Pages = ReadArchive("manual.zip");

    private static readonly Dictionary<string, string> Sources = Pages
        .SelectMany(page => DocumentedProgram.FindAll(page.Value).Select((source, index) => KeyValuePair.Create($"{page.Key}#{index + 1}", source)))
        .ToDictionary();

    private static readonly Dictionary<string, (string Kind, string Reason)> Exceptions = Repository.Read("tests/Released/manual-exceptions.txt")
        .Split('\n').Where(line => line is [not '#', ..]).Select(line => line.Split(' ', 3, StringSplitOptions.RemoveEmptyEntries))
        .ToDictionary(fields => fields[0], fields => (fields[1], fields[2].Trim()));

    private static readonly HashSet<string> AnnouncedNames = WordsInCode(string.Concat(
        Repository.Read("CHANGELOG.md").Split("\n## ")[1].Split("\n### ").Where(part => part.StartsWith("Breaking", StringComparison.Ordinal))));

    public static TheoryData<string> Programs() => [.. Sources.Keys.Where(name => Exceptions.GetValueOrDefault(name).Kind != "breaks")];

    // This also covers the manual's fragments and tables, which cannot be compiled.
    [Fact]
    public void Every_public_name_that_the_manual_shows_still_exists_or_is_a_listed_break()
    {
        HashSet<string> shown = WordsInCode(string.Join('\n', Pages.Values));
        (string Owner, string Name)[] documented =
        [
            .. DeclaredNames(ReadArchive("api.zip").Values)
                .Where(name => shown.Contains(name.Name) && (name.Owner.Length == 0 || name.Owner == "Extensions" || shown.Contains(name.Owner))),
        ];
        HashSet<(string, string)> current =
            DeclaredNames(Repository.Files("src/", "PublicAPI.Shipped.txt", "PublicAPI.Unshipped.txt").Select(Repository.Read));
        // Those files list an inherited property only under its base class.
        current.UnionWith(Repository.ExportedTypes().SelectMany(type => type.GetProperties().Select(property => (type.Name, property.Name))));

        Assert.True(documented.Length > 500, $"The manual shows only {documented.Length} public names.");
        Offenders.None(documented.Where(name => !current.Contains(name) && !AnnouncedNames.Contains(name.Name))
            .Select(name => $"{name.Owner} {name.Name} is gone, but the changelog's breaking changes do not name it."));
    }

    [Fact]
    public void Every_exception_names_a_program_and_the_changelog_names_each_break() => Offenders.None(
        Exceptions.Where(entry => !Sources.ContainsKey(entry.Key)
            || !(entry.Value.Kind == "needs" || (entry.Value.Kind == "breaks" && AnnouncedNames.Contains(entry.Value.Reason))))
            .Select(entry => entry.ToString()));

    [Long]
    [Theory]
    [MemberData(nameof(Programs))]
    public async Task A_program_of_the_manual_compiles_and_works(string name)
    {
        using TemporaryFolder folder = new();
        using (FileStream assembly = File.Create(Path.Combine(folder.Path, "Snippet.dll")))
            Offenders.None(new DocumentedProgram(Sources[name]).Compile(assembly));
        if (Exceptions.ContainsKey(name))
            return;

        // The programs use fixed ports, so each gets a host of its own.
        using TestNetwork network = TestNetwork.Create();
        HostProcess process = network.AddHost("app").Start(Deploy(folder.Path));
        if (RunsHost().IsMatch(Sources[name]))
        {
            await process.ReportsAsync("Application started");
            // A host opens its store in the background.
            if (Sources[name].Contains(".AddRaft", StringComparison.Ordinal))
                await process.ReportsAsync("is Leader in term");
            await process.StopAsync();
        }

        Assert.True(await process.Ended.WaitAsync(Until.WaitLimit) == 0, process.Log);
    }

    private static ProcessStartInfo Deploy(string folder)
    {
        foreach (string library in Directory.EnumerateFiles(AppContext.BaseDirectory, "*.dll"))
            File.CreateSymbolicLink(Path.Combine(folder, Path.GetFileName(library)), library);
        File.Copy(Path.Combine(AppContext.BaseDirectory, "RaftKv.Tidy.Tests.runtimeconfig.json"), Path.Combine(folder, "Snippet.runtimeconfig.json"));
        return new("dotnet", ["Snippet.dll"]) { WorkingDirectory = folder, Environment = { ["DOTNET_ENVIRONMENT"] = "Development" } };
    }

    // A type has no owner. An extension method may move to another class.
    private static HashSet<(string Owner, string Name)> DeclaredNames(IEnumerable<string> apiFiles)
    {
        string[] lines = [.. apiFiles.SelectMany(file => file.Split('\n'))];
        return
        [
            .. from line in lines.Except(lines.Select(line => line.Split("*REMOVED*")).Where(parts => parts.Length > 1).Select(parts => parts[1]))
               let parts = Declaration().Match(line).Groups["part"].Captures.Select(part => part.Value).ToArray()
               where parts.Length > 1
               select (!line.Contains(" -> ", StringComparison.Ordinal) ? ""
                   : parts[^2].EndsWith("Extensions", StringComparison.Ordinal) ? "Extensions" : parts[^2], parts[^1]),
        ];
    }

    private static HashSet<string> WordsInCode(string markdown) =>
        [.. Code().Matches(markdown).SelectMany(code => Word().Matches(code.Value)).Select(word => word.Value)];

    private static Dictionary<string, string> ReadArchive(string name)
    {
        using ZipArchive archive = ZipFile.OpenRead(Path.Combine(Repository.Root, Repository.Files("tests/Released/", $"/{name}").Single()));
        return archive.Entries.ToDictionary(entry => entry.FullName, entry =>
        {
            using StreamReader text = new(entry.Open());
            return text.ReadToEnd();
        });
    }

    [GeneratedRegex(@"^(\[\w+\]|~)?([a-z]+ )*((?<part>[A-Z]\w*)(<[^<>]*>)?\.?)+")]
    private static partial Regex Declaration();

    [GeneratedRegex("```.*?```|`[^`\n]+`", RegexOptions.Singleline)]
    private static partial Regex Code();

    [GeneratedRegex(@"(app|Build\(\))\.Run")]
    private static partial Regex RunsHost();

    [GeneratedRegex(@"\w+")]
    private static partial Regex Word();
}
