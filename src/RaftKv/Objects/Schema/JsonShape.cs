using System.Text.Json.Serialization;

namespace RaftKv.Objects;

/// <summary>Describes the JSON that a build reads at one member path. It contains no class names, so renaming a class does not change it.</summary>
internal sealed class JsonShape
{
    private JsonShape? _recursionTarget;

    /// <summary>The name of a primitive type; null for anything else.</summary>
    public string? Type { get; set; }

    /// <summary>Whether it is a value type that cannot be null.</summary>
    public bool RejectsNull { get; set; }

    /// <summary>The properties of an object, by their JSON names.</summary>
    public Dictionary<string, JsonShape>? Members { get; set; }

    /// <summary>Whether the object keeps unknown properties as extension data.</summary>
    public bool IsOpen { get; set; }

    /// <summary>The property that selects one of <see cref="Derived"/>.</summary>
    public string? Discriminator { get; set; }

    public Dictionary<string, JsonShape>? Derived { get; set; }

    /// <summary>The items of an array, or the values of a dictionary.</summary>
    public JsonShape? Items { get; set; }

    /// <summary>The keys of a dictionary; null for an array.</summary>
    public JsonShape? Keys { get; set; }

    /// <summary>The JSON of each member of an enum, by its name.</summary>
    public Dictionary<string, string>? Names { get; set; }

    /// <summary>For a recursive type, the number of levels up to the shape that describes it.</summary>
    public int Up { get; set; }

    public bool IsRequired { get; set; }

    /// <summary>Whether the property is written but never read.</summary>
    public bool IsComputed { get; set; }

    /// <summary>The JSON of the property in a new instance. A build that does not know the property loses nothing by ignoring this value.</summary>
    public string? Initial { get; set; }

    /// <summary>The JSON value that writers omit, so that builds without the property can read the rest.</summary>
    public string? Omitted { get; set; }

    /// <summary>In the stored schema, the <see cref="ObjectSchema.Generation"/> that added the property.</summary>
    public int Since { get; set; }

    /// <summary>The JSON of an initializer that the generated deserializer overwrites when the property is missing.</summary>
    [JsonIgnore]
    public string? LostInitializer { get; set; }

    /// <summary>
    /// Whether the application's own JSON options omit the property's default value. They also did so in data written before schemas existed.
    /// </summary>
    [JsonIgnore]
    public bool WasOmittedByOptions { get; set; }

    /// <summary>The JSON that such data means by omitting an init-only property. .NET 10 read it so, but .NET 11 keeps the initializer.</summary>
    [JsonIgnore]
    public string? MissingBeforeSchema { get; set; }

    /// <summary>The shape that describes the value: this one, or the ancestor that <see cref="Up"/> refers to.</summary>
    [JsonIgnore]
    public JsonShape Target => _recursionTarget ?? this;

    /// <summary>The shapes one level down, each with its part of the path.</summary>
    public IEnumerable<(string Step, JsonShape Shape)> Children()
    {
        foreach ((string name, JsonShape member) in Members ?? [])
            yield return ($".{name}", member);
        foreach ((string name, JsonShape derivedShape) in Derived ?? [])
            yield return ($"({name})", derivedShape);
        if (Items is not null)
            yield return ("[]", Items);
    }

    /// <summary>Returns the child for a path step in the format of <see cref="Children"/>, or null if there is none.</summary>
    public JsonShape? FindChild(string pathSegment) => pathSegment[0] switch
    {
        '.' => Members?.GetValueOrDefault(pathSegment[1..]),
        '(' => Derived?.GetValueOrDefault(pathSegment[1..^1]),
        _ => Items,
    };

    /// <summary>Visits this shape and all below it, each with its counterpart in another tree.</summary>
    public IEnumerable<(string Path, JsonShape Own, JsonShape? Other)> EnumerateWithCounterparts(JsonShape? other, string path) =>
        Children().SelectMany(child => child.Shape.EnumerateWithCounterparts(other?.Target.FindChild(child.Step), path + child.Step))
            .Prepend((path, this, other));

    /// <summary>Resolves <see cref="Up"/> in the whole tree.</summary>
    public void ResolveRecursiveShapes(List<JsonShape> ancestors)
    {
        _recursionTarget = Up > 0 && Up <= ancestors.Count ? ancestors[^Up] : null;
        ancestors.Add(this);
        foreach ((_, JsonShape child) in Children())
            child.ResolveRecursiveShapes(ancestors);
        ancestors.RemoveAt(ancestors.Count - 1);
    }
}
