using System.Text.Json;
using System.Text.Json.Serialization;

namespace RaftKv.Client.Tests.Values;

internal sealed class Wallet
{
    public long Cents { get; private set; }

    public Wallet Add(long cents)
    {
        Cents += cents;
        return this;
    }
}

internal sealed class WithField
{
    public long Cents;
}

internal sealed record WithTuple((int X, int Y) Point);

internal sealed class Basket
{
    private readonly List<string> _contents = [];

    public IReadOnlyList<string> Items => _contents;

    public Basket Add(string item)
    {
        _contents.Add(item);
        return this;
    }
}

internal sealed record WithObject(object? Anything);

internal sealed record WithStack(Stack<int> Undo);

internal sealed class WithInitialValue
{
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public int Retries { get; set; } = 3;
}

internal sealed class WithUnboundConstructor(long amount)
{
    public long Cents { get; } = amount;
}

internal sealed class Gauge
{
    public int Value { get; set => field = Math.Min(value, Max); }

    public int Max { get; set; }
}

internal sealed class Digest(string text)
{
    public string Text { get; } = $"h:{text}";
}

internal sealed class TaggedList : List<int>
{
    public string? Tag { get; set; }
}

internal sealed record WithList(List<int> Numbers);

internal record Payment(long Cents);

internal sealed record CardPayment(long Cents, string Card) : Payment(Cents);

internal sealed record Invoice(Payment? First, List<Payment> Others, Dictionary<string, Payment> ByName);

[JsonDerivedType(typeof(Dog), "dog"), JsonDerivedType(typeof(Cat), "cat"), JsonDerivedType(typeof(Fish))]
internal record Pet(string Name);

internal sealed record Dog(string Name, int Tricks) : Pet(Name);

internal sealed record Cat(string Name) : Pet(Name);

internal sealed record Fish(string Name, int Fins) : Pet(Name);

/// <summary>Each member looks as if it could be lost, and none is.</summary>
internal sealed class Unusual(string name)
{
    private readonly Lock _lock = new();
    private long _amount;
    private string? _cached;
    private string? _scratch;

    public event EventHandler? Changed;

    public string Name { get; } = name;

    public int Length { get; private set; } = name.Length;

    public string Kind { get; } = "unusual";

    public string Upper => _cached ??= Name.ToUpperInvariant();

    public string Fresh => $"{Name} {Guid.NewGuid()}";

    public long Cents
    {
        get => _amount;
        set
        {
            lock (_lock)
                _amount = value;
            Changed?.Invoke(this, EventArgs.Empty);
        }
    }

    [JsonIgnore]
    public string? Note { get => _scratch; set => _scratch = value; }

    [JsonConverter(typeof(WalletConverter))]
    public Wallet? Wallet { get; set; }

    public object? Anything { get; set; }
}

internal sealed class WalletConverter : JsonConverter<Wallet>
{
    public override Wallet Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) => new Wallet().Add(reader.GetInt64());

    public override void Write(Utf8JsonWriter writer, Wallet value, JsonSerializerOptions options) => writer.WriteNumberValue(value.Cents);
}

internal sealed record Sale(string Item, long Cents, int UnitCount = 0);

internal sealed record Line(string Sku, int Count);

internal sealed record Row(int Id, string Text);

internal sealed record Address(string City);

internal sealed record Customer(string Name)
{
    public Address? Home { get; init; }

    public List<Line>? Lines { get; init; }

    public List<Line>? Shipped { get; init; }

    public List<Row>? Rows { get; init; }

    public Dictionary<string, Address>? Places { get; init; }

    public Pet? Pet { get; init; }
}

internal sealed record Extensible(string Name)
{
    [JsonExtensionData]
    public Dictionary<string, JsonElement>? Others { get; set; }
}

internal sealed class Demanding
{
    public required string Item { get; init; }
}

[JsonSourceGenerationOptions(DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull)]
[JsonSerializable(typeof(Wallet)), JsonSerializable(typeof(WithField)), JsonSerializable(typeof(WithTuple)), JsonSerializable(typeof(Basket))]
[JsonSerializable(typeof(WithObject)), JsonSerializable(typeof(WithStack)), JsonSerializable(typeof(WithInitialValue))]
[JsonSerializable(typeof(WithUnboundConstructor)), JsonSerializable(typeof(WithList)), JsonSerializable(typeof(Invoice))]
[JsonSerializable(typeof(Gauge)), JsonSerializable(typeof(Digest)), JsonSerializable(typeof(System.Numerics.Complex))]
[JsonSerializable(typeof(Dictionary<string, Row>))]
[JsonSerializable(typeof(Unusual)), JsonSerializable(typeof(Extensible)), JsonSerializable(typeof(JsonElement))]
internal sealed partial class LossJson : JsonSerializerContext;

// Without JsonElement, which a context that has no extension data does not know.
[JsonSourceGenerationOptions(DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull)]
[JsonSerializable(typeof(Sale)), JsonSerializable(typeof(Customer)), JsonSerializable(typeof(Demanding))]
internal sealed partial class ShopJson : JsonSerializerContext;

[JsonSourceGenerationOptions(GenerationMode = JsonSourceGenerationMode.Serialization)]
[JsonSerializable(typeof(Sale))]
internal sealed partial class WriteOnlyJson : JsonSerializerContext;
