using RaftKv.Cli.Settings;
using RaftKv.Client;

namespace RaftKv.Hosting.Tests.Spellings;

/// <summary>docs/reference/settings.md lists exactly the settings that exist, with their defaults.</summary>
public sealed class SettingsPageTests
{
    private static readonly string Page = File.ReadAllText(Path.Combine(PackageFeed.Root, "docs/reference/settings.md")).ReplaceLineEndings("\n");

    [Fact]
    public void The_settings_page_lists_every_application_setting()
    {
        Check("Application settings", AllSettings.Host, new RaftKvOptions { Backup = new(), Restore = new() });
        Assert.All(
            AllSettings.Properties(typeof(RaftKvOptions)),
            option => Assert.Contains($"`{option.Name}`", Section("Application settings"), StringComparison.Ordinal));
    }

    [Fact]
    public void The_settings_page_lists_every_client_setting() => Check("Client settings", AllSettings.Client, new RaftKvClientOptions());

    [Fact]
    public void The_settings_page_lists_every_server_flag_with_its_help_text() => Assert.Equal(
        FlagTable.SupportedFlags.Select(flag => $"| `--{flag.Name}` | {(flag.Default.Length > 0 ? $"`{flag.Default}`" : "none")} | {flag.Help} |"),
        Rows("Server flags"));

    // A default in code marks is read as a setting, and must give what leaving it out gives.
    private static void Check(string heading, string reader, object defaults)
    {
        Dictionary<string, string> listed =
            Rows(heading).Select(row => row.Split(" | ")).ToDictionary(row => row[0].Trim('|', ' ', '`'), row => row[1]);
        Setting[] settings = [.. AllSettings.Find(scratch: "").Where(setting => setting.Reader == reader)];

        Assert.Equal(settings.Select(setting => setting.Name).Order(), listed.Keys.Order());
        Assert.All(
            settings,
            setting => Assert.Equal(
                (setting.Name, AllSettings.ValueOf(defaults, setting.Name)),
                (setting.Name, listed[setting.Name] is ['`', .. var text, '`'] ? setting.Read("JSON", text).Value : null)));
    }

    private static string Section(string heading) => Page.Split("\n## ").Single(section => section.StartsWith(heading, StringComparison.Ordinal));

    private static IEnumerable<string> Rows(string heading) =>
        Section(heading).Split('\n').Where(line => line.StartsWith("| `", StringComparison.Ordinal));
}
