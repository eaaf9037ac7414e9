namespace RaftKv.Hosting.Tests;

/// <summary>Source: eng/check-tag.</summary>
[External]
public sealed class ReleaseTagTests
{
    [Theory]
    [InlineData("experiment", "1.2.3 (unreleased)", "accepted")]
    [InlineData("v1.2.3", "1.2.3", "accepted")]
    [InlineData("v1.2.4", "1.2.3", "has the version 1.2.3")]
    [InlineData("v1.2.3", "1.2.30", "CHANGELOG.md begins with")]
    [InlineData("v1.2.3", "1.2.3 (unreleased)", "CHANGELOG.md begins with")]
    public async Task A_release_tag_must_agree_with_the_version_and_the_changelog(string tag, string heading, string expected)
    {
        Assert.SkipWhen(OperatingSystem.IsWindows(), "The script needs bash.");
        Programs.Require("git");
        using TemporaryFolder folder = new();
        await File.WriteAllTextAsync(Path.Combine(folder.Path, "CHANGELOG.md"), $"# Changelog\n\n## {heading}\n\n## 1.2.2\n");
        string script = $"""
            export GIT_CONFIG_GLOBAL=/dev/null
            git init -q
            git -c user.name=test -c user.email=test@example.org commit -q --allow-empty -m first
            git tag {tag}
            if message=$("$0" 1.2.3 2>&1); then echo accepted; else echo "$message"; fi
            """;

        string printed = await PackageFeed.RunAsync("bash", ["-ec", script, Path.Combine(PackageFeed.Root, "eng", "check-tag")], folder.Path);

        Assert.Contains(expected, printed, StringComparison.Ordinal);
    }
}
