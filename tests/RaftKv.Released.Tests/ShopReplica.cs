using System.Net;
using System.Text.Json.Serialization;
using RaftKv.Objects;
using RaftKv.Raft;

namespace RaftKv.Released.Tests;

/// <summary>A member with a replica of a shop, driven by words, so that it runs with the libraries of a release too.</summary>
internal static partial class ShopReplica
{
    private static bool _isFixed;

    /// <summary>Lets the command <c>return</c> succeed in this copy of the class. Without the fix it throws.</summary>
    public static bool Fix() => _isFixed = true;

    /// <summary>Starts version 1 or 2 of the application.</summary>
    /// <returns>A function that takes a word such as <c>sell</c>, <c>read</c> or <c>stop</c>, and returns the result.</returns>
    public static async Task<Func<string, Task<string>>> StartAsync(string directory, int member, IPEndPoint[] addresses, int version)
    {
        KeyValueStore store = await KeyValueStore.OpenAsync(new KeyValueStoreOptions
        {
            DataDirectory = Path.Combine(directory, $"{member}"),
            NodeId = new NodeId(member + 1),
            Listen = addresses[member],
            Members = addresses.Index().ToDictionary(one => new NodeId(one.Index + 1), one => (EndPoint)one.Item),
            RequestTimeout = TimeSpan.FromMinutes(1),
            ActivatesFormats = false,
        });
        return version == 1
            ? Drive(store, store.OpenObject<Shop, Json1>("shop"), count => new Sell(count))
            : Drive(store, store.OpenObject<Shop2, Json2>("shop"), count => new Sell2(count));
    }

    private static Func<string, Task<string>> Drive<TShop>(KeyValueStore store, ReplicatedObject<TShop> shop, Func<int, ICommand<TShop>> sell)
        where TShop : Shop, new() => async word =>
    {
        if (word == "read")
            return $"{await shop.QueryAsync(state => state.Sold)}{shop.Warning}";
        await (word switch
        {
            "sell" => shop.ExecuteAsync(sell(1)).AsTask(),
            "fail" => shop.ExecuteAsync(sell(-2)).AsTask(),
            "return" => shop.ExecuteAsync(sell(-1)).AsTask(),
            "snapshot" => shop.SnapshotAsync(),
            _ => store.DisposeAsync().AsTask(),
        });
        return "";
    };

    internal class Shop
    {
        public int Sold { get; set; }

        public void Add(int count)
        {
            Sold += count;
            ArgumentOutOfRangeException.ThrowIfLessThan(count, _isFixed ? -1 : 0);
        }
    }

    internal sealed class Shop2 : Shop
    {
        public string? Banner { get; set; }

        public List<string> Coupons { get; set; } = [];
    }

    internal sealed record Sell(int Count) : ICommand<Shop>
    {
        public void Apply(Shop state) => state.Add(Count);
    }

    internal sealed record Sell2(int Count, string? Coupon = null) : ICommand<Shop2>
    {
        public void Apply(Shop2 state) => state.Add(Count);
    }

    [JsonSerializable(typeof(Shop)), JsonSerializable(typeof(Sell))]
    internal sealed partial class Json1 : JsonSerializerContext;

    [JsonSerializable(typeof(Shop2)), JsonSerializable(typeof(Sell2), TypeInfoPropertyName = "Sell")]
    internal sealed partial class Json2 : JsonSerializerContext;
}
