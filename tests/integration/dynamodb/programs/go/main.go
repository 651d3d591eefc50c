// The Go SDK v2 on the table that the first argument names. The SDK checks each CRC-32.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/feature/dynamodb/attributevalue"
	"github.com/aws/aws-sdk-go-v2/feature/dynamodb/expression"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb/types"
)

type event struct {
	Stream  string
	Version int
	Body    []byte
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func credentials(context.Context) (aws.Credentials, error) {
	return aws.Credentials{AccessKeyID: os.Getenv("AWS_ACCESS_KEY_ID"),
		SecretAccessKey: os.Getenv("AWS_SECRET_ACCESS_KEY")}, nil
}

func main() {
	ctx, table := context.Background(), &os.Args[1]
	client := dynamodb.New(dynamodb.Options{Region: os.Getenv("AWS_REGION"),
		Credentials:      aws.CredentialsProviderFunc(credentials),
		EndpointResolver: dynamodb.EndpointResolverFromURL(os.Getenv("DYNAMODB_ENDPOINT"))})
	must(dynamodb.NewTableExistsWaiter(client).WaitForOutput(ctx,
		&dynamodb.DescribeTableInput{TableName: table}, time.Minute))

	isNew := aws.String("attribute_not_exists(Version)")
	item := func(version int) map[string]types.AttributeValue {
		return must(attributevalue.MarshalMap(event{"cart", version, []byte{0, byte(version)}}))
	}
	for _, version := range []int{1, 2, 2} {
		_, err := client.PutItem(ctx,
			&dynamodb.PutItemInput{TableName: table, Item: item(version), ConditionExpression: isNew})
		if failed := new(types.ConditionalCheckFailedException); errors.As(err, &failed) {
			fmt.Println(version, "exists")
		} else if err != nil {
			panic(err)
		}
	}
	for _, versions := range [][]int{{3, 4}, {5, 4}} {
		var input dynamodb.TransactWriteItemsInput
		for _, version := range versions {
			input.TransactItems = append(input.TransactItems, types.TransactWriteItem{
				Put: &types.Put{TableName: table, Item: item(version), ConditionExpression: isNew}})
		}
		_, err := client.TransactWriteItems(ctx, &input)
		if canceled := new(types.TransactionCanceledException); errors.As(err, &canceled) {
			fmt.Println(*canceled.CancellationReasons[0].Code, *canceled.CancellationReasons[1].Code)
		} else if err != nil {
			panic(err)
		}
	}

	later := must(expression.NewBuilder().WithKeyCondition(expression.KeyAnd(
		expression.Key("Stream").Equal(expression.Value("cart")),
		expression.Key("Version").GreaterThan(expression.Value(1)))).Build())
	pages := dynamodb.NewQueryPaginator(client, &dynamodb.QueryInput{TableName: table,
		Limit: aws.Int32(2), KeyConditionExpression: later.KeyCondition(),
		ExpressionAttributeNames: later.Names(), ExpressionAttributeValues: later.Values()})
	for pages.HasMorePages() {
		var events []event
		err := attributevalue.UnmarshalListOfMaps(must(pages.NextPage(ctx)).Items, &events)
		fmt.Println(must(events, err))
	}
}
