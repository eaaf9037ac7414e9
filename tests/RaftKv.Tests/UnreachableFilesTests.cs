using RaftKv.Tests.Support;

namespace RaftKv.Tests;

/// <summary>A file that the system cannot look up for a moment is not taken for absent, and nothing is made in its place.</summary>
public sealed class UnreachableFilesTests
{
    [Long]
    [Fact]
    public async Task A_failed_lookup_of_any_file_fails_the_open_and_loses_no_data()
    {
        Assert.SkipWhen(OperatingSystem.IsWindows(), "A link to itself is an error of each look-up on Unix only.");
        using TemporaryFolder folder = new();
        KeyValueStoreOptions options = new() { DataDirectory = folder.Path, RequestTimeout = OneMember.RequestTime };
        await using (KeyValueStore store = await KeyValueStore.OpenAsync(options))
            await store.PutAsync("greeting", "hello");
        // Only Git reads .gitignore.
        string[] files =
        [
            .. Directory.GetFiles(folder.Path, "*", SearchOption.AllDirectories)
                .Where(static file => new FileInfo(file) is { Length: > 0, Name: not ".gitignore" }),
        ];
        Assert.True(files.Length >= 3);

        foreach (string file in files)
        {
            File.Move(file, file + ".aside");
            File.CreateSymbolicLink(file, file);
            RaftKvException refusal = await Assert.ThrowsAsync<RaftKvException>(async () => await KeyValueStore.OpenAsync(options));
            Assert.Equal(RaftKvError.Storage, refusal.Error);
            Assert.Equal(file, new FileInfo(file).LinkTarget);
            File.Delete(file);
            File.Move(file + ".aside", file);

            await using KeyValueStore again = await KeyValueStore.OpenAsync(options);
            Assert.Equal("hello", (await again.GetAsync("greeting"))?.ValueText);
        }
    }
}
