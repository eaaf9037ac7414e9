using System.Buffers.Text;
using System.Net;
using System.Text;
using System.Text.Json.Nodes;
using Microsoft.Extensions.DependencyInjection;
using RaftKv.Hosting;
using RaftKv.Transactions;

namespace RaftKv.WebConsole.Tests;

/// <summary>Keys in the console: browsed, searched, edited and watched.</summary>
public sealed class KeyTests
{
    [Fact]
    public async Task Keys_are_listed_in_pages_and_a_search_finds_keys_beyond_the_first_page()
    {
        await using ConsoleHost host = await ConsoleHost.StartAsync();
        await host.Store.TransactAsync(Transaction.Always([.. Enumerable.Range(0, 120).Select(n => Operation.Put($"user/{n:000}", $"{n}"))]));
        await host.Store.PutAsync("zebra", "outside");

        List<string> seen = [];
        string? next = "";
        while (next is not null)
        {
            JsonNode page = await host.GetAsync($"api/keys?prefix=user/&afterId={next}");
            seen.AddRange(page["items"]!.AsArray().Select(item => item!["key"]!["text"]!.GetValue<string>()));
            next = (string?)page["next"];
        }
        JsonNode found = await host.GetAsync("api/keys?prefix=user/&find=119");

        Assert.Equal(Enumerable.Range(0, 120).Select(n => $"user/{n:000}"), seen);
        Assert.Equal("119", (string?)Assert.Single(found["items"]!.AsArray())!["value"]!["text"]);
    }

    [Long]
    [Fact]
    public async Task A_listing_skips_over_a_folder_without_scanning_all_of_its_keys()
    {
        await using ConsoleHost host = await ConsoleHost.StartAsync();
        await Task.WhenAll(Enumerable.Range(0, 30_000).Chunk(125).Select(numbers =>
            host.Store.TransactAsync(Transaction.Always([.. numbers.Select(n => Operation.Put($"big/{n:00000}", ""))])).AsTask()));
        string[] small = [.. Enumerable.Range(0, 60).Select(n => $"small{n:00}/")];
        await host.Store.TransactAsync(Transaction.Always([.. small.Select(folder => Operation.Put($"{folder}a/b", ""))]));
        foreach (string key in (string[])["big", "big.", "big0", "data-protection/key"])
            await host.Store.PutAsync(key, "");

        JsonNode first = await host.GetAsync("api/folder");
        JsonNode second = await host.GetAsync($"api/folder?afterId={first["next"]}");
        JsonNode inside = await host.GetAsync("api/folder?prefix=big/");
        using HttpResponseMessage astray =
            await host.Client.GetAsync(new Uri("api/folder?prefix=big/&after=a", UriKind.Relative), TestContext.Current.CancellationToken);

        JsonNode[] folders = [.. first["folders"]!.AsArray()!, .. second["folders"]!.AsArray()!];
        Assert.Equal(["big/", .. small], folders.Select(folder => (string)folder["prefix"]!["text"]!));
        Assert.Equal(["big", "big.", "big0"], first["items"]!.AsArray().Select(item => (string)item!["key"]!["text"]!));
        Assert.Equal((1000, true, 2), ((int)folders[0]["count"]!, (bool)folders[0]["hasMore"]!, (int)folders[0]["position"]!));
        Assert.Equal((1, false), ((int)folders[1]["count"]!, (bool)folders[1]["hasMore"]!));
        Assert.InRange((int)first["searched"]!, 1, 1100);
        Assert.Null(second["next"]);
        Assert.Equal((50, 50), (inside["items"]!.AsArray().Count, (int)inside["searched"]!));
        Assert.Equal(HttpStatusCode.BadRequest, astray.StatusCode);
    }

    [Fact]
    public async Task Binary_data_is_shown_as_hex_and_long_text_is_truncated()
    {
        await using ConsoleHost host = await ConsoleHost.StartAsync();
        await host.Store.PutAsync(new byte[] { 0x62, 0xFF }, new byte[] { 0, 1, 2 });
        await host.Store.PutAsync("text", new string('é', 40_000));

        JsonNode binary = await host.GetAsync($"api/key?keyId={Base64Url.EncodeToString([0x62, 0xFF])}");
        JsonNode text = await host.GetAsync("api/key?key=text");

        Assert.Equal("62ff", (string?)binary["key"]!["hex"]);
        Assert.Null(binary["key"]!["text"]);
        Assert.Equal("000102", (string?)binary["value"]!["hex"]);
        Assert.True((bool)text["value"]!["isCut"]!);
        Assert.Equal(new string('é', 32 * 1024), (string?)text["value"]!["text"]);
    }

    [Fact]
    public async Task An_edit_is_rejected_if_the_value_changed_since_it_was_read()
    {
        await using ConsoleHost host = await ConsoleHost.StartAsync(static options => options.AllowsWrites = true);
        string key = Base64Url.EncodeToString("colour"u8);
        await host.PostAsync("api/key", new { key, text = "red", revision = 0 });
        long read = (long)(await host.GetAsync("api/key?key=colour"))["modRevision"]!;
        await host.Store.PutAsync("colour", "green");

        (HttpStatusCode status, JsonNode response) = await host.PostAsync("api/key", new { key, text = "blue", revision = read });
        (HttpStatusCode deletion, _) = await host.PostAsync("api/key", new { key, revision = read });
        (HttpStatusCode creation, _) = await host.PostAsync("api/key", new { key, text = "blue", revision = 0 });

        Assert.Equal([HttpStatusCode.Conflict, HttpStatusCode.Conflict, HttpStatusCode.Conflict], [status, deletion, creation]);
        Assert.Contains("changed after you opened it", (string?)response["error"], StringComparison.Ordinal);
        Assert.Equal("green", (await host.Store.GetAsync("colour"))?.ValueText);
    }

    [Fact]
    public async Task The_history_of_a_key_goes_back_to_its_creation_or_to_the_last_compaction()
    {
        await using ConsoleHost host = await ConsoleHost.StartAsync();
        long third = 0;
        for (int version = 1; version <= 5; version++)
        {
            long revision = (await host.Store.PutAsync("key", $"{version}")).Revision;
            third = version == 3 ? revision : third;
            await host.Store.PutAsync("other", $"{version}");
        }

        JsonNode whole = await host.GetAsync("api/history?key=key");
        await host.Store.CompactAsync(third);
        JsonNode rest = await host.GetAsync("api/history?key=key");

        Assert.Equal(["5", "4", "3", "2", "1"], whole["items"]!.AsArray().Select(item => (string?)item!["value"]!["text"]));
        Assert.Equal(["5", "4", "3"], rest["items"]!.AsArray().Select(item => (string?)item!["value"]!["text"]));
        Assert.Equal((false, true), ((bool)whole["isCompacted"]!, (bool)rest["isCompacted"]!));
    }

    [Fact]
    public async Task A_watch_ends_so_that_its_user_is_authorized_again_and_resumes_without_a_gap()
    {
        ManualTime time = new();
        await using ConsoleHost host = await ConsoleHost.StartAsync(add: store => store.Services.AddSingleton<TimeProvider>(time)
            .Configure<RaftKvOptions>(static options => options.TimeProvider = TimeProvider.System));
        await host.Store.PutAsync("a/1", "earlier");
        using StreamReader first = new(await host.Client.GetStreamAsync("api/watch?prefix=a/"));

        time.Advance(TimeSpan.FromSeconds(30));
        Assert.EndsWith("\nid: 2\n\n", await first.ReadToEndAsync(), StringComparison.Ordinal);

        await host.Store.PutAsync("a/1", "meanwhile");
        host.Client.DefaultRequestHeaders.Add("Last-Event-ID", "2");
        using StreamReader second = new(await host.Client.GetStreamAsync("api/watch?prefix=a/"));
        Assert.Equal(("id:", ""), (await second.ReadLineAsync(), await second.ReadLineAsync()));
        Assert.Contains("meanwhile", await second.ReadLineAsync(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_watch_asks_nginx_not_to_buffer_it()
    {
        await using ConsoleHost host = await ConsoleHost.StartAsync();

        using HttpResponseMessage response = await host.Client.GetAsync("api/watch", HttpCompletionOption.ResponseHeadersRead);

        Assert.Equal(["no"], response.Headers.GetValues("X-Accel-Buffering"));
    }

    [Fact]
    public async Task A_watch_streams_the_changes_under_its_prefix()
    {
        await using ConsoleHost host = await ConsoleHost.StartAsync();
        using Stream stream = await host.Client.GetStreamAsync("api/watch?prefix=a/", TestContext.Current.CancellationToken);
        using StreamReader lines = new(stream, Encoding.UTF8);
        await host.Store.PutAsync("b/1", "unseen");
        await host.Store.PutAsync("a/1", "seen");
        await host.Store.DeleteAsync("a/1");

        List<JsonNode> changes = [];
        while (changes.Count < 2)
        {
            string line = await lines.ReadLineAsync(TestContext.Current.CancellationToken) ?? throw new EndOfStreamException();
            if (line.Length > 0)
                changes.AddRange(JsonNode.Parse(line["data: ".Length..])!["items"]!.AsArray().OfType<JsonNode>());
        }

        Assert.Equal(["a/1", "a/1"], changes.Select(change => (string?)change["key"]!["text"]));
        Assert.Equal("seen", (string?)changes[0]["value"]!["text"]);
        Assert.Null(changes[1]["value"]);
    }
}
