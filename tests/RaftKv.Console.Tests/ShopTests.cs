using System.Net;
using System.Net.Http.Json;
using Microsoft.Extensions.DependencyInjection;
using RaftKv.Samples.Orders;

namespace RaftKv.WebConsole.Tests;

/// <summary>The orders and the stock of samples/Orders, beside other writers.</summary>
[Long]
public sealed class ShopTests
{
    [Fact]
    public async Task A_correction_of_the_stock_at_any_step_of_an_order_is_kept()
    {
        await using ShopHost host = await ShopHost.StartAsync();
        for (int step = 1; ; step++)
        {
            string id = $"order-{step}";
            await host.Store.PutAsync("stock/tea", "18000");
            bool wasOrdered = false;
            async Task CorrectAsync()
            {
                wasOrdered = await host.Store.GetAsync($"orders/{id}") is not null;
                await host.Store.PutAsync("stock/tea", "19000");
            }

            if (!await OrderAsync(host, id, step, CorrectAsync))
                break;

            Assert.Equal(wasOrdered ? "19000" : "18999", (await host.Store.GetAsync("stock/tea"))!.ValueText);
        }
    }

    [Fact]
    public async Task Of_two_orders_with_one_ID_and_different_items_one_is_placed_and_the_other_is_refused()
    {
        await using ShopHost host = await ShopHost.StartAsync();
        for (int step = 1; ; step++)
        {
            string id = $"order-{step}";
            Task<HttpResponseMessage> PostAsync(string item) => host.Client.PostAsJsonAsync("orders", new { id, item, quantity = 1 });

            if (!await OrderAsync(host, id, step, () => PostAsync("coffee")))
                break;

            Assert.Equal(20_000 - step, (await host.Store.RangeAsync(KeyRange.Prefix("stock/"))).Items.Sum(Shop.CountOf));
            Assert.Equal(1, (await host.Store.GetAsync($"orders/{id}"))!.Version);
            HttpResponseMessage[] repeated = await Task.WhenAll(PostAsync("tea"), PostAsync("coffee"));
            Assert.Equal([HttpStatusCode.OK, HttpStatusCode.Conflict], repeated.Select(static response => response.StatusCode).Order());
        }
    }

    [Fact]
    public async Task The_stock_is_corrected_with_a_list_of_tags_or_a_star_but_not_with_a_weak_tag()
    {
        await using ShopHost host = await ShopHost.StartAsync();
        string tag = (await host.Client.GetAsync("stock/tea")).Headers.ETag!.Tag;

        foreach ((string item, string ifMatch, bool matches) in new[]
        {
            ("tea", $"W/{tag}", false), ("tea", $"\"0\", {tag}", true), ("tea", tag, false), ("tea", "*", true), ("cocoa", "*", false),
        })
        {
            using HttpRequestMessage request = new(HttpMethod.Put, $"stock/{item}") { Content = JsonContent.Create(5) };
            request.Headers.Add("If-Match", ifMatch);
            using HttpResponseMessage response = await host.Client.SendAsync(request);
            Assert.Equal(matches ? HttpStatusCode.NoContent : HttpStatusCode.PreconditionFailed, response.StatusCode);
        }
    }

    // Orders tea, and runs another writer before the order's call with the given number. Returns false if the order made fewer calls.
    private static async Task<bool> OrderAsync(ShopHost host, string id, int step, Func<Task> otherWriter)
    {
        int calls = 0;
        Interposed store = new(host.Store) { Before = _ => Interlocked.Increment(ref calls) == step ? otherWriter() : Task.CompletedTask };
        await ActivatorUtilities.CreateInstance<Shop>(host.Services, store).PlaceAsync(new OrderRequest(id, "tea", 1), CancellationToken.None);
        Assert.True(calls >= step || step > 2, "An order reads, and then writes.");
        return calls >= step;
    }
}
