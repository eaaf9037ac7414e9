using Microsoft.Playwright;

namespace RaftKv.WebConsole.Tests;

/// <summary>One browser for all tests of a class. It starts on first use, so that a missing browser skips the tests.</summary>
public sealed class SharedBrowser : IAsyncDisposable
{
    private Browser? _browser;

    /// <inheritdoc cref="Browser.NewWindowAsync"/>
    public async Task<IBrowserContext> NewWindowAsync() => await (_browser ??= await Browser.OpenAsync()).NewWindowAsync();

    public ValueTask DisposeAsync() => _browser?.DisposeAsync() ?? ValueTask.CompletedTask;
}
