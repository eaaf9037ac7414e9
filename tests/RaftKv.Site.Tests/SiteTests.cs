using System.Text.RegularExpressions;
using Microsoft.Playwright;
using static Microsoft.Playwright.Assertions;

namespace RaftKv.Site.Tests;

/// <summary>Source: CONTRIBUTING.md, "Build the documentation site".</summary>
[External]
public sealed class SiteTests
{
    private static readonly string Docs = Path.Combine(SiteVisit.Root, "docs");
    private static readonly string Html = Path.Combine(SiteVisit.Root, "artifacts", "site", "html");

    [Theory]
    [InlineData("light")]
    [InlineData("dark")]
    public async Task A_visitor_searches_for_fencing_and_follows_a_link_from_the_guide_into_the_API_reference(string theme)
    {
        await using SiteVisit visit = await SiteVisit.StartAsync(isDark: theme == "dark");
        IPage page = visit.Page;

        await visit.OpenAsync("");
        await Expect(page.Locator("#toc")).ToContainTextAsync("Getting started");
        await Expect(page.Locator("html")).ToHaveAttributeAsync("data-bs-theme", theme);
        await Expect(page.Locator("article")).ToContainTextAsync("dotnet pack");
        await Expect(page.Locator("#toc li:has(> .name-only) + li:last-child")).ToContainTextAsync("Architecture");
        await visit.SaveAsync($"start-{theme}");

        await page.Locator("#search-query").FillAsync("fencing");
        ILocator guide = page.Locator("#search-results a[href*='using/coordination.html']");
        await Expect(guide).ToBeVisibleAsync();
        await visit.SaveAsync($"search-{theme}");
        page = await visit.FollowToNewTabAsync(guide);
        await Expect(page.Locator("article h1")).ToContainTextAsync("lock", new() { IgnoreCase = true });
        await Expect(page.Locator("article :target")).ToContainTextAsync("fencing", new() { IgnoreCase = true });
        await Expect(page.Locator("article .mermaid svg")).ToBeVisibleAsync();
        await Expect(page.Locator("article :target")).ToBeInViewportAsync();
        await visit.SaveAsync($"guide-{theme}");

        await page.Locator("article").GetByRole(AriaRole.Link, new() { Name = "LockHandle", Exact = true }).ClickAsync();
        await Expect(page.Locator("article h1")).ToContainTextAsync("Class LockHandle");
        await Expect(page.Locator("article .summary").First).ToContainTextAsync("lock", new() { IgnoreCase = true });
        await Expect(page.Locator("#toc")).ToContainTextAsync("LockOptions");
        await visit.SaveAsync($"class-{theme}");
        Assert.Empty(visit.Problems);
    }

    [Fact]
    public async Task A_search_takes_what_a_visitor_types_as_text_and_has_the_right_page_among_the_first_three()
    {
        (string Query, string Page)[] searches =
        [
            ("restore a backup", "operating/restoring.html"),
            ("locks and leaders", "using/coordination.html"),
            ("\"fencing token\"", "using/coordination.html"),
            ("store.Locks.AcquireAsync", "using/coordination.html"),
            ("distributed lock", "using/coordination.html"),
            ("--enable-console", "/console.html"),
            ("RaftKv:Peers", "reference/settings.html"),
            ("LockHandle", "api/RaftKv.Coordination.LockHandle.html"),
            ("kuberne", "operating/kubernetes.html"),
            ("how do I upgrade?", "operating/upgrading.html"),
            ("how to take a lock with fencing", "using/coordination.html"),
            ("cron job", "using/jobs.html"),
            ("remove a dead node", "operating/operations.html"),
            ("mutex", "using/coordination.html"),
            ("install", "project/index.html"),
            ("--data-dir", "reference/settings.html"),
            ("election timeout", "reference/settings.html"),
            ("AquireAsync", "using/coordination.html"),
            ("kuberentes", "operating/kubernetes.html"),
            ("bakup", "operating/backups.html"),
            ("database space exceeded", "operating/troubleshooting.html"),
            ("No leader was known before the deadline", "operating/troubleshooting.html"),
            // The manual comes first, although the pages for contributors and the API reference have such titles too. They are still found.
            ("erasure", @"^\S*operating/erasure.html"),
            ("queue", "^((?!/api/|/internals/).)*using/queues.html"),
            ("wire format", "internals/wire.html"),
            ("^ ~ * + - : ( \\", "^$"),
        ];
        await using SiteVisit visit = await SiteVisit.StartAsync();
        await visit.OpenAsync("");
        await visit.Page.WaitForFunctionAsync("window.docfx?.searchReady");
        List<string> misses = [];

        foreach ((string query, string expected) in searches)
        {
            await visit.Page.Locator("#search-query").FillAsync(query);
            await Expect(visit.Page.Locator("#search-results .search-list")).ToContainTextAsync(query);
            string found = await visit.Page.Locator("#search-results .item-title a")
                .EvaluateAllAsync<string>("links => links.slice(0, 3).map(link => link.pathname).join(' ')");
            if (!Regex.IsMatch(found, expected))
                misses.Add($"{query}: {found}");
        }

        Assert.True(misses.Count == 0, string.Join('\n', misses));
        Assert.Empty(visit.Problems);
    }

    [Theory]
    [InlineData(1280)]
    [InlineData(390)]
    public async Task Every_diagram_has_readable_text_and_scrolls_only_on_a_phone(int width)
    {
        await using SiteVisit visit = await SiteVisit.StartAsync();
        await visit.Page.SetViewportSizeAsync(width, 1000);
        int rendered = 0;
        foreach (string file in Directory.EnumerateFiles(Docs, "*.md", SearchOption.AllDirectories))
        {
            int count = File.ReadLines(file).Count(static line => line == "```mermaid");
            if (count == 0)
                continue;
            await visit.OpenAsync(Path.ChangeExtension(Path.GetRelativePath(SiteVisit.Root, file), "html").Replace('\\', '/'));
            // Mermaid also draws an error as a picture, but only a diagram gets the title that its source gives it.
            ILocator diagrams = visit.Page.Locator("article .mermaid > svg:has(> title)");
            await Expect(diagrams, $"Each diagram of {file} needs valid syntax and an accTitle.").ToHaveCountAsync(count);
            foreach (ILocator diagram in await diagrams.AllAsync())
            {
                double textPixels = await diagram.EvaluateAsync<double>(
                    "svg => parseFloat(getComputedStyle(svg).fontSize) * svg.getBoundingClientRect().width / svg.viewBox.baseVal.width");
                Assert.True(textPixels >= 11, $"A diagram of {file} has text of {textPixels:0.0} px.");
                int hiddenPixels = await diagram.Locator("..").EvaluateAsync<int>("frame => frame.scrollWidth - frame.clientWidth");
                Assert.True(width < 1024 || hiddenPixels == 0, $"A diagram of {file} is cut off by {hiddenPixels} px.");
                await diagram.Locator("..").ScreenshotAsync(new() { Path = SiteVisit.PathOfScreenshot($"diagram-{++rendered}-{width}") });
            }
            Assert.True(await visit.Page.EvaluateAsync<bool>("document.documentElement.scrollWidth <= innerWidth"), $"{file} is too wide.");
        }

        Assert.True(rendered >= 6, $"Only {rendered} diagrams were found.");
        Assert.Empty(visit.Problems);
    }

    [Fact]
    public void The_reference_covers_the_libraries_and_leaves_out_what_editors_hide()
    {
        string[] pages = [.. Directory.GetFiles(Path.Combine(Html, "api"), "*.html").Select(static file => Path.GetFileNameWithoutExtension(file))];

        Assert.Contains("RaftKv.Raft.RaftCore", pages);
        Assert.Contains("RaftKv.Hosting.RaftKvBuilder", pages);
        Assert.Contains("Orleans.Hosting.RaftKvOrleansExtensions", pages);
        Assert.DoesNotContain("RaftKv.Operations.OperatorRequest", pages);
        Assert.DoesNotContain("ListenSection", File.ReadAllText(Path.Combine(Html, "api", "RaftKv.KeyValueStoreOptions.html")));
    }
}
