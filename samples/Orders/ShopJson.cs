using System.Text.Json.Serialization;

namespace RaftKv.Samples.Orders;

/// <summary>A customer's request. The customer chooses the ID, so a repeated request creates only one order.</summary>
internal sealed record OrderRequest(string Id, string Item, int Quantity);

/// <summary>An accepted order.</summary>
internal sealed record Order(string Id, string Item, int Quantity);

/// <summary>The invoice of an order.</summary>
/// <param name="Number">The sequential invoice number. There are no gaps.</param>
/// <param name="Order">The order's ID.</param>
/// <param name="Cents">The amount due.</param>
/// <param name="FencingToken">The fencing token of the leader that wrote the invoice.</param>
internal sealed record Invoice(long Number, string Order, long Cents, long FencingToken);

/// <summary>What the page shows.</summary>
internal sealed record ShopView(
    string Title, int Discount, IReadOnlyList<ShelfView> Stock, IReadOnlyList<Order> Orders, IReadOnlyList<Invoice> Invoices,
    IReadOnlyList<Listing> Catalog, IReadOnlyList<string> Problems);

/// <summary>An item on the page. Its count is null if the stored value is not a count.</summary>
internal sealed record ShelfView(string Item, int? Count);

/// <summary>The number of units of an item in stock.</summary>
internal sealed record Stock(string Item, int Count);

/// <summary>What the catalog knows about an item.</summary>
/// <param name="Item">The item.</param>
/// <param name="Count">Its stock.</param>
/// <param name="Changes">How many changes the catalog has accepted.</param>
/// <param name="SequenceNumber">The number of the last one.</param>
internal sealed record Listing(string Item, int Count, int Changes, long SequenceNumber);

/// <summary>The JSON serialization for the store and for browsers.</summary>
[JsonSourceGenerationOptions(System.Text.Json.JsonSerializerDefaults.Web)]
[JsonSerializable(typeof(OrderRequest))]
[JsonSerializable(typeof(Order))]
[JsonSerializable(typeof(Stock))]
[JsonSerializable(typeof(Invoice))]
[JsonSerializable(typeof(Listing))]
[JsonSerializable(typeof(ShopView))]
internal sealed partial class ShopJson : JsonSerializerContext;
