using Microsoft.Playwright;

namespace RaftKv.WebConsole.Tests;

/// <summary>Debian's Chromium, or another one that is installed; none is downloaded.</summary>
internal sealed class Browser(IPlaywright playwright, IBrowser browser) : IAsyncDisposable
{
    public const float WaitLimitMs = 120_000;

    private static readonly string[] Names = ["chromium", "chromium-browser", "google-chrome"];

    public static bool TakesPictures => Environment.GetEnvironmentVariable("RAFTKV_SCREENSHOTS") == "1";

    public static async Task<Browser> OpenAsync()
    {
        string? program = (Environment.GetEnvironmentVariable("PATH") ?? "").Split(Path.PathSeparator)
            .SelectMany(folder => Names.Select(name => Path.Combine(folder, name))).FirstOrDefault(File.Exists);
        Assert.SkipWhen(program is null, "No Chromium is installed; Debian's package is called chromium.");
        IPlaywright playwright = await Playwright.CreateAsync();
        Assertions.SetDefaultExpectTimeout(WaitLimitMs);
        return new Browser(playwright, await playwright.Chromium.LaunchAsync(new() { ExecutablePath = program, Timeout = WaitLimitMs }));
    }

    public async Task<IPage> NewPageAsync(int width, int height, bool isDark = false)
    {
        IPage page = await browser.NewPageAsync(new()
        {
            ViewportSize = new() { Width = width, Height = height },
            ColorScheme = isDark ? ColorScheme.Dark : ColorScheme.Light,
            Locale = "en-GB",
        });
        page.SetDefaultTimeout(WaitLimitMs);
        return page;
    }

    /// <summary>A window whose tabs share their connections. Disposing of it closes them.</summary>
    public async Task<IBrowserContext> NewWindowAsync()
    {
        IBrowserContext window = await browser.NewContextAsync(new() { ViewportSize = new() { Width = 1200, Height = 800 }, Locale = "en-GB" });
        window.SetDefaultTimeout(WaitLimitMs);
        return window;
    }

    public static Task<double> NarrowestWidthAsync(ILocator elements) =>
        elements.EvaluateAllAsync<double>("all => Math.min(...all.map(one => one.getBoundingClientRect().width))");

    public static async Task SaveAsync(IPage page, string name)
    {
        if (!TakesPictures)
            return;
        string root = AppContext.BaseDirectory;
        while (!File.Exists(Path.Combine(root, "RaftKv.sln")))
            root = Path.GetDirectoryName(root)!;
        await page.ScreenshotAsync(new() { Path = Path.Combine(root, "docs/images", $"{name}.png") });
    }

    public async ValueTask DisposeAsync()
    {
        await browser.DisposeAsync();
        playwright.Dispose();
    }
}
