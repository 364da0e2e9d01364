package directory

import "testing"

// TestAFaultyComparisonDeniesBelowNot: it can never be true, so its opposite would admit everybody.
func TestAFaultyComparisonDeniesBelowNot(t *testing.T) {
	for text, may := range map[string]bool{
		`{'not', {match, "${username}", "^(eve"}}`:                    false,
		`{'not', {match, "${username}", "(?R)"}}`:                     false, // the search gives up
		`{'not', {equals, "${user_name}", "eve"}}`:                    false,
		`{'not', {match, "eve", {string, "^${userName}"}}}`:           false,
		`{'not', {equals, {attribute, "${dn}", "ou"}, "banned"}}`:     false,
		`{'not', {equals, "${ad_domain}", "GUESTS"}}`:                 true,
		`{'or', [{match, "${username}", "^(eve"}, {constant, true}]}`: true,
	} {
		ask, err := ParseQuery(text)
		if err != nil {
			t.Fatal(err)
		}
		if yes, err := ask(&evaluation{args: map[string]string{"username": "eve"}}); yes != may || unlessUndecided(err) != nil {
			t.Errorf("%s: %t, %v", text, yes, err)
		}
	}
}
