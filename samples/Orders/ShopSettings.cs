namespace RaftKv.Samples.Orders;

/// <summary>Live settings: the key <c>settings/Shop/Title</c> changes the title on all replicas at once.</summary>
internal sealed class ShopSettings
{
    public string Title { get; set; } = "Tea and coffee";

    /// <summary>The discount on every invoice, in percent from 0 to 100.</summary>
    public int Discount { get; set; }
}
